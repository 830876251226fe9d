import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from '@jest/globals';
import { readConfiguration } from '../../config/configuration.js';
import { connectNats } from './nats-connection.js';

const info = { server_id: 'x', version: '2.9.10', proto: 1, headers: true, max_payload: 1_048_576 };

let server: Server;
afterEach(() => void server.close());

/** A broker that knows no more than how to greet; the first to come is left without an answer. */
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
  it('is tried again when the broker goes away while it greets', async () => {
    const { nats } = readConfiguration({ METAD_NODE: 'n1', NATS_URL: await listen() });
    const connection = await connectNats(nats, 'n1', { warn: () => undefined } as never);
    expect(connection.isClosed()).toBe(false);
    await connection.close();
  });
});
