import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { eventually } from '../../test/fixtures/eventually.js';
import { installExample, installTimeoutMs, runIn } from '../../test/fixtures/packages.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';

let folder: string | undefined;
let cluster: TestCluster | undefined;

afterAll(async () => {
  await cluster?.close();
  if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
});

it(
  'builds against the published package and announces each move once',
  async () => {
    folder = await installExample('event-handlers');
    runIn(folder, 'npm', ['run', '--silent', 'build']);
    const file = join(folder, 'moves.log');
    cluster = await TestCluster.start({
      database: true,
      program: join(folder, 'dist/main.js'),
      env: { MOVES_FILE: file },
    });
    for (const node of ['node-a', 'node-b', 'node-b', 'node-c']) {
      await cluster.client.command('AssignResource', {
        tenantId: 'acme',
        resourceId: 'db-1',
        node,
      });
    }
    await eventually('the last move is announced', () => readFileSync(file).includes('node-c'));
    expect(readFileSync(file, 'utf8')).toBe(
      'acme/db-1 moved from node-a to node-b\nacme/db-1 moved from node-b to node-c\n',
    );
  },
  installTimeoutMs,
);

it.each(['announce-moves.handler.ts', 'moves.module.ts', 'main.ts'])(
  'has src/%s as the guide shows it',
  (name) => {
    const read = (path: string) => readFileSync(join(import.meta.dirname, path), 'utf8');
    const guide = read('../../docs/guides/server-modules.md');
    expect(guide).toContain(`\`\`\`ts\n// src/${name}\n${read(`src/${name}`)}\`\`\``);
  },
);
