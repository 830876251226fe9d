import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';

const WAITING = /cannot reach the NATS broker/;

let folder: string;
let broker: NatsServer;
let node: TestNode;

/** Returns a module that blocks the node before it sends `text`, until `resume` exists. */
const pauseBeforeSending = (text: string) => `
  import { existsSync, writeSync } from 'node:fs';
  import { Socket } from 'node:net';
  const { write } = Socket.prototype;
  Socket.prototype.write = function (data, ...rest) {
    if (this.remotePort === ${broker.port} && Buffer.from(data).includes('${text}')) {
      writeSync(2, '[sending]');
      while (!existsSync('${join(folder, 'resume')}')) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    }
    return write.call(this, data, ...rest);
  };
`;

/** Starts a node, and stops the broker just before the node first sends `text` to it. */
async function loseBrokerBefore(text: string) {
  rmSync(join(folder, 'resume'), { force: true });
  const hook = join(folder, 'pause.mjs');
  writeFileSync(hook, pauseBeforeSending(text));
  await broker.restart(0);
  node = new TestNode(folder, { NATS_URL: broker.url, NODE_OPTIONS: `--import ${hook}` });
  await node.says(/\[sending]/);
  await broker.stop();
  writeFileSync(join(folder, 'resume'), '');
  await node.says(WAITING);
}

describeWith(missingNatsServer(), 'a starting node that loses its broker', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-startup-'));
    broker = await NatsServer.start({
      name: 'own',
      directory: folder,
      clientPort: await testPort(),
    });
  });
  afterEach(() => node?.kill());
  afterAll(async () => {
    await broker?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it.each([
    ['looks for its cluster', 'admin._any.node.describe'],
    ['starts Raft on a recovered log', 'SUB metad.v1.raft.'],
    ['subscribes to commands', 'SUB metad.v1.cmd.'],
  ])('while it %s becomes ready when the broker returns', async (_step, text) => {
    await loseBrokerBefore(text);
    await broker.restart(0);
    await node.ready();
    expect(node.text).toMatch(/broker connection restored.*"msg":"ready"/s);
    // The lost message is repeated. Otherwise, a node with an empty disk could create a second cluster.
    expect(node.text).toMatch(/cannot reach.*\[sending]/s);
  });

  it.each([
    ['logs in', 'CONNECT '],
    ['starts Raft', 'SUB metad.v1.raft.'],
  ])('while it %s stops cleanly on SIGTERM', async (_step, text) => {
    await loseBrokerBefore(text);
    expect(await node.stop()).toBe(0);
    expect(node.text).not.toMatch(/fatal|"msg":"ready"/);
  });
});
