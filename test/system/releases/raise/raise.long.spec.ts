import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { raisedReleasesWith } from '../../../fixtures/releases.js';
import { members } from '../cluster.js';
import { describeRaise } from './released-cluster.js';

/** Leaves out the segments of the log, because opening the log always ends one segment and begins another. */
function hashFiles(directory: string): Record<string, string> {
  const hashOf = (path) => createHash('sha256').update(readFileSync(path)).digest('hex');
  return Object.fromEntries(
    readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter((name) => !name.endsWith('.log') && statSync(join(directory, name)).isFile())
      .map((name) => [name, hashOf(join(directory, name))]),
  );
}

describeRaise(raisedReleasesWith(1), (old) => {
  it('keeps a new node waiting with its disk unchanged, and is raised once all have stopped', async () => {
    const cluster = await old.found();
    const { nodes } = cluster;
    await nodes.stop('n1');
    const readDisk = async () => ({
      files: hashFiles(nodes.disk('n1')),
      log: await old.dumpLog('n1'),
    });
    const stored = await readDisk();
    const waiting = nodes.launch('n1');
    await waiting.says(/an earlier release runs on n2, n3 .*stop all nodes.*To go back/);
    await old.write(old.build);
    expect(await cluster.levelOn('n2')).toBe(old.release.featureLevel);
    expect(await waiting.stop()).toBe(0);
    expect(waiting.text).not.toContain('"msg":"ready"');
    expect(await readDisk()).toEqual(stored);

    // The operator goes back, and later follows the message.
    await nodes.launch('n1', { program: old.build.node }).ready();
    await old.write(old.build);
    await nodes.stop(...members);
    await old.upgrade(...members);
    await old.expectSound();
  });
});
