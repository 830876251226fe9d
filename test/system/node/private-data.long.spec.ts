import { chmodSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startBroker, type EmbeddedBroker } from '../../../tools/dev-cluster/index.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';

const SECRETS = ['a-first-secret-of-nodes', 'a-second-secret-of-nodes'] as const;
const tightened = /"closed":(\d+).*the data directory was accessible to other users/;

let folder: string;
let data: string;
let broker: EmbeddedBroker;
let secretFile: string;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-private-'));
  data = join(folder, 'n1');
  secretFile = join(folder, 'node-secret');
  writeFileSync(secretFile, `${SECRETS[0]}\n`);
  broker = await startBroker();
});
afterAll(async () => {
  await broker.close();
  rmSync(folder, { recursive: true });
});

const start = (): Promise<TestNode> =>
  TestNode.start(folder, { NATS_URL: broker.url, METAD_NODE_SECRET_FILE: secretFile });

const entries = (): string[] => [
  data,
  ...readdirSync(data, { recursive: true }).map((name) => join(data, String(name))),
];

/** Returns the paths on which anyone but the owner has a permission. */
const openToOthers = (): string[] =>
  entries().filter((path) => (statSync(path).mode & 0o077) !== 0);

describe('the private data of a node', () => {
  it('is accessible only to its owner, and wider permissions are tightened at startup', async () => {
    const first = await start();
    expect(entries().length).toBeGreaterThan(3);
    expect(openToOthers()).toEqual([]);
    await first.stop();
    expect(first.text).not.toMatch(tightened);
    const wide = entries();
    for (const path of wide) chmodSync(path, 0o755);
    const second = await start();
    expect(openToOthers()).toEqual([]);
    await second.stop();
    const [, closed] = tightened.exec(second.text) ?? [];
    // One less, because the lock file is removed and recreated.
    expect(Number(closed)).toBeGreaterThanOrEqual(wide.length - 1);
    const third = await start();
    await third.stop();
    expect(third.text).not.toMatch(tightened);
  });

  it('includes node secrets, which are reloaded when their file changes and never logged', async () => {
    const node = await start();
    writeFileSync(secretFile, `${SECRETS[1]},${SECRETS[0]}\n`);
    await node.says(/"count":2.*reloaded the node secrets/);
    writeFileSync(secretFile, '\n');
    await node.says(/is empty.*failed to reload the node secrets/);
    await node.stop();
    for (const secret of SECRETS) expect(node.text).not.toContain(secret);
  });
});
