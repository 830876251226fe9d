import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from '@jest/globals';
import { readConfiguration } from '@metad/settings/configuration.js';
import { connectNats } from './nats-connection-monitor.js';

const info = { server_id: 'x', version: '2.9.10', proto: 1, headers: true, max_payload: 1_048_576 };

let server: Server;
afterEach(() => void server.close());

/**
 * Starts a fake broker that implements only the handshake, and leaves its first client without a
 * reply.
 */
function listen(): Promise<string> {
  let greeted = 0;
  server = createServer((socket: Socket) => {
    socket.on('error', () => undefined);
    socket.write(`INFO ${JSON.stringify(info)}\r\n`);
    greeted += 1;
    if (greeted === 1) socket.end();
    else socket.on('data', (data) => data.toString().includes('PING') && socket.write('PONG\r\n'));
  });
  return new Promise((resolve) => {
    server.listen(0, '127.0.0.1', () => {
      resolve(`nats://127.0.0.1:${(server.address() as AddressInfo).port}`);
    });
  });
}

describe('the first connection to a broker', () => {
  it('is retried if the broker fails during the handshake', async () => {
    const { nats } = readConfiguration({ METAD_NODE: 'n1', NATS_URL: await listen() });
    const connection = await connectNats(nats, 'n1', { warn: () => undefined } as never);
    expect(connection.isClosed()).toBe(false);
    await connection.close();
  });
});
