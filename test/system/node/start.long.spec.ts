import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { startBroker, type EmbeddedBroker } from '../../../tools/dev-cluster/index.js';
import { testPort } from '../../fixtures/ports.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';

// Checks what a node logs when it cannot start.

let folder: string;
let node: TestNode;
let broker: EmbeddedBroker | null = null;
let taken: Server | null = null;

const linesOf = ({ text }: TestNode) =>
  text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Record<string, unknown>);

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'metad-start-'));
});
afterEach(async () => {
  await node.stop();
  await broker?.close();
  taken?.close();
  [broker, taken] = [null, null];
  await rm(folder, { recursive: true, force: true });
});

describe('a node that starts', () => {
  it('names the variable with an invalid broker URL, and exits', async () => {
    node = new TestNode(folder, { NATS_URL: '::::' });
    expect(await node.exited()).toBe(1);
    expect(linesOf(node)).toEqual([
      expect.objectContaining({ level: 'fatal', variable: 'NATS_URL' }),
    ]);
  });

  it('warns about an unreachable broker without showing its password, until it connects', async () => {
    const port = await testPort();
    const away = await testPort();
    const password = 'sesame-opens';
    const servers = [`nats://ops:${password}@localhost:${port}`, `127.0.0.1:${away}`];
    node = new TestNode(folder, { NATS_URL: servers.join(', '), METAD_RUN_ID: '7' });
    await node.says(/cannot reach the NATS broker(.|\n)*cannot reach the NATS broker/);
    const [warning] = linesOf(node).filter(({ msg }) =>
      String(msg).startsWith('cannot reach the NATS'),
    );
    expect(warning).toMatchObject({
      level: 'warn',
      servers: [`localhost:${port}`, `127.0.0.1:${away}`],
      reason: expect.stringMatching(/refused/),
    });
    expect(linesOf(node)).toContainEqual(
      expect.objectContaining({ level: 'warn', variable: 'METAD_RUN_ID' }),
    );
    expect(node.text).not.toContain(password);
    broker = await startBroker({ port });
    await node.ready();
    expect(node.text).not.toMatch(/ at .*\.js/);
  });

  it.each(['METAD_HTTP_PORT', 'METAD_PROBE_PORT'])('names %s if its port is taken', async (own) => {
    broker = await startBroker();
    const port = await testPort();
    const server = createServer();
    taken = server;
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
    node = new TestNode(folder, { NATS_URL: broker.url, [own]: String(port) });
    expect(await node.exited()).toBe(1);
    const fatal = linesOf(node).filter(({ level }) => level === 'fatal');
    expect(fatal).toEqual([expect.objectContaining({ variable: own, code: 'EADDRINUSE' })]);
    expect(String(fatal[0]?.['msg'])).toContain(`127.0.0.1:${port}`);
  });

  it('names the setting whose address does not belong to this machine', async () => {
    broker = await startBroker();
    const tokens = { METAD_HTTP_TOKENS_FILE: join(folder, 'tokens.yaml') };
    await writeFile(tokens.METAD_HTTP_TOKENS_FILE, 'tokens: []');
    node = new TestNode(folder, {
      NATS_URL: broker.url,
      METAD_HTTP_HOST: '192.0.2.1',
      ...tokens,
    });
    expect(await node.exited()).toBe(1);
    expect(linesOf(node).filter(({ level }) => level === 'fatal')).toEqual([
      expect.objectContaining({ variable: 'METAD_HTTP_HOST', code: 'EADDRNOTAVAIL' }),
    ]);
  });

  it('starts without errors when it takes a snapshot after every entry', async () => {
    broker = await startBroker();
    node = await TestNode.start(folder, { NATS_URL: broker.url, METAD_SNAPSHOT_ENTRIES: '1' });
    expect(node.text).not.toMatch(/"level":"(error|fatal)"/);
  });
});
