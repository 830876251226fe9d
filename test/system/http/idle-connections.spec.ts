import { once } from 'node:events';
import { request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import type { TestNode } from '../../fixtures/cluster/test-node.js';

// Opens more idle, unauthenticated connections than a node accepts. They must neither make its
// probes fail nor block requests from other addresses.

const idleConnections = 1_100;

let cluster: TestCluster;
let node: TestNode;
const opened: Socket[] = [];

beforeAll(async () => {
  cluster = await TestCluster.start();
  node = cluster.node('n1');
});
afterAll(async () => {
  for (const socket of opened) socket.destroy();
  await cluster.close();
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
