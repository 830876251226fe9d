import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { connect, headers, type NatsConnection } from '@nats-io/transport-node';
import fc from 'fast-check';
import { installFastPublish } from './fast-publish.js';

const payloadBytesMax = 1_000_000;
const info = { version: '2.9.10', proto: 1, headers: true, max_payload: payloadBytesMax };

const closers: (() => Promise<void>)[] = [];
afterEach(() => Promise.all(closers.splice(0).map((close) => close())));

/**
 * Connects to a fake broker that only greets, answers pings and records the bytes that it receives.
 */
async function recorded(change = (connection: NatsConnection) => connection) {
  const sockets: Socket[] = [];
  let [received, last] = ['', ''];
  const server = createServer((socket) => {
    sockets.push(socket.setEncoding('latin1').on('error', () => undefined));
    socket.write(`INFO ${JSON.stringify(info)}\r\n`);
    socket.on('data', (text: string) => {
      received += text;
      last = (last + text).slice(-6);
      if (last === 'PING\r\n') socket.write('PONG\r\n');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const connection = change(await connect({ port, reconnectTimeWait: 1 }));
  closers.push(() => connection.close().finally(() => server.close()));
  /** Returns the bytes that have arrived since the last call. */
  const take = async (): Promise<string> => {
    await connection.flush();
    const taken = received;
    received = '';
    return taken;
  };
  await take();
  return { connection, take, socket: sockets[0] as Socket };
}

const fast = (connection: NatsConnection) =>
  installFastPublish(connection, (warning) => {
    throw new Error(warning);
  });

const text = fc
  .tuple(fc.string({ unit: 'binary', maxLength: 10 }), fc.constantFrom(1, 1, 50, 9_000))
  .map(([unit, times]) => unit.repeat(times));

const step = fc.record({
  subject: fc.constantFrom('a', 'a.b', 'größe'),
  payload: fc.oneof(text, fc.uint8Array(), fc.constantFrom(undefined, 'half \ud800')),
  reply: fc.constantFrom('', '_INBOX.r'),
  header: fc.constantFrom(null, 'm1.a.1.1', 'é'),
  subscribes: fc.boolean(),
  endsTurn: fc.boolean(),
});

const headerOf = (values: Record<string, string>) => {
  const made = headers();
  for (const [name, value] of Object.entries(values)) made.set(name, value);
  return made;
};

describe('a connection with the fast publish path', () => {
  it('sends the same bytes as the library', async () => {
    const sides = [await recorded(), await recorded(fast)] as const;
    const same = fc.asyncProperty(fc.array(step, { maxLength: 20 }), async (steps) => {
      for (const { connection } of sides) {
        for (const { subject, payload, reply, header, subscribes, endsTurn } of steps) {
          const more =
            header === null ? {} : { headers: headerOf({ 'A-Name': header, Code: '1' }) };
          connection.publish(subject, payload, { reply, ...more });
          if (subscribes) connection.subscribe(subject).unsubscribe();
          if (endsTurn) await Promise.resolve();
        }
      }
      return (await sides[0].take()) === (await sides[1].take());
    });
    await fc.assert(same);
    expect(sides[1].connection.stats()).toEqual(sides[0].connection.stats());
  });

  it('sends without being flushed', async () => {
    const { connection, socket } = await recorded(fast);
    connection.publish('a', 'b');
    expect(await once(socket, 'data')).toEqual(['PUB a 1\r\nb\r\n']);
  });

  it('does not overwrite bytes that are still queued in a full socket', async () => {
    const { connection, take } = await recorded(fast);
    const payloads = Array.from({ length: 1_000 }, (_, at) => `${at}`.padEnd(20_000, '.'));
    for (const payload of payloads) connection.publish('a', payload);
    const expected = payloads.map((payload) => `PUB a 20000\r\n${payload}\r\n`).join('');
    expect((await take()) === `${expected}PING\r\n`).toBe(true);
  });

  it('reuses its buffer once the socket has sent the bytes', async () => {
    const { connection, take } = await recorded(fast);
    const allocate = jest.spyOn(Buffer, 'allocUnsafeSlow');
    closers.push(async () => allocate.mockRestore());
    for (const letter of 'abcdefgh') {
      const payload = letter.repeat(30_000);
      connection.publish('a', payload);
      expect((await take()) === `PUB a 30000\r\n${payload}\r\nPING\r\n`).toBe(true);
    }
    expect(allocate).not.toHaveBeenCalled();
  });

  it('rejects a message above the limit of the broker, and sends no part of it', async () => {
    const { connection, take } = await recorded(fast);
    const large = 'é'.repeat(payloadBytesMax / 2 + 1);
    expect(() => connection.publish('a', large)).toThrow(/max_payload/);
    expect(await take()).toBe('PING\r\n');
  });

  it('keeps working after the broker has closed the connection', async () => {
    const { connection, take, socket } = await recorded(fast);
    const statuses = connection.status();
    socket.destroy();
    for await (const { type } of statuses) if (type === 'reconnect') break;
    connection.publish('a', 'b');
    expect(await take()).toMatch(/^CONNECT .*\r\nPING\r\nPUB a 1\r\nb\r\nPING\r\n$/);
  });
});
