import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { startBroker, type EmbeddedBroker } from '../../tools/dev-cluster/index.js';
import { eventually } from '../fixtures/eventually.js';
import { OneNode } from '../fixtures/secured/one-node.js';

// Opens more idle, unauthenticated connections than a node accepts. They must neither make its
// probes fail nor block requests from other addresses.

const idleConnections = 1_100;

let folder: string;
let broker: EmbeddedBroker;
let node: OneNode;
const opened: Socket[] = [];

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-idle-'));
  broker = await startBroker();
  node = await OneNode.start(folder, { NATS_URL: broker.url });
});
afterAll(async () => {
  for (const socket of opened) socket.destroy();
  await node.stop();
  await broker.close();
  rmSync(folder, { recursive: true });
});

async function holdOne(port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1').resume();
  socket.on('error', () => undefined);
  opened.push(socket);
  await once(socket, 'connect');
}

/** Sends a request on a new connection, and returns the status and body. */
function ask(url: string, localAddress = '127.0.0.1'): Promise<string> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { localAddress, agent: false }, (response) => {
      let text = `${response.statusCode} `;
      response.on('data', (chunk: Buffer) => (text += chunk.toString()));
      response.on('end', () => resolve(text));
    });
    sent.on('error', reject).end();
  });
}

it('a node flooded with idle connections still serves probes and other addresses', async () => {
  const [, probes = ''] = await node.says(/"probes":"([^"]+)"/);
  const port = Number(new URL(node.http).port);
  await Promise.all(Array.from({ length: idleConnections }, () => holdOne(port)));
  await expect(ask(`${node.http}/livez`)).rejects.toThrow();
  for (const path of ['livez', 'readyz', 'startupz']) {
    expect(await ask(`${probes}/${path}`)).toBe('200 ok\n');
  }
  const refused = /metad_http_cut_off_total\{.*reason="address".*\} (\d+)/;
  const [, count] = refused.exec(await ask(`${probes}/metrics`)) ?? [];
  expect(Number(count)).toBeGreaterThan(idleConnections / 2);
  expect(await ask(`${node.http}/readyz`, '127.0.0.2')).toBe('200 ok\n');
  expect(await ask(`${probes}/api/v1/dashboard/overview`)).toBe('404 ');
  expect(node.text.match(/closed an HTTP connection/g)).toHaveLength(1);
  for (const socket of opened) socket.destroy();
  await eventually('he is served again', () => ask(`${node.http}/livez`));
});
