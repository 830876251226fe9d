import { once } from 'node:events';
import { Agent, createServer, get, type Server } from 'node:http';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { eventually, patienceMs } from '../../test/fixtures/eventually.js';
import { HttpDrain } from './http-drain.js';
import { DroppedConnectionCounter } from './open-connections.js';

/** More than the kernel buffers for one connection. */
const large = Buffer.alloc(32 * 1024 * 1024);

let server: Server;
let drain: HttpDrain;
let agent: Agent;
let port: number;
let isInService: boolean;
let finishHeld: (() => void) | undefined;

beforeEach(async () => {
  finishHeld = undefined;
  isInService = true;
  server = createServer({ keepAliveTimeout: 0 }, (request, response) =>
    drain.handle(request, response, () => {
      if (request.url === '/held') finishHeld = () => response.end();
      else response.end(request.url === '/large' ? large : '');
    }),
  );
  drain = new HttpDrain(
    server,
    new DroppedConnectionCounter({ warn: () => undefined }),
    () => isInService,
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  ({ port } = server.address());
  agent = new Agent({ keepAlive: true });
});

afterEach(async () => {
  agent.destroy();
  await drain.end();
  server.close();
});

async function send(path: string) {
  const request = get({ host: '127.0.0.1', port, path, agent });
  const [response] = await once(request, 'response');
  return response;
}

async function ask(path: string) {
  const response = await send(path);
  await response.toArray();
  return { connection: response.headers.connection, isReused: response.req.reusedSocket };
}

it('closes an idle connection only after its next response while the node is out of service', async () => {
  expect(await ask('/')).toEqual({ connection: 'keep-alive', isReused: false });
  isInService = false;
  expect(await ask('/')).toEqual({ connection: 'close', isReused: true });
  expect(await ask('/')).toEqual({ connection: 'close', isReused: false });
  isInService = true;
  expect((await ask('/')).connection).toBe('keep-alive');
});

it('ends keep-alive for a request in flight when the node stops', async () => {
  const held = ask('/held');
  const finish = await eventually('the request has arrived', () => finishHeld);
  const drained = drain.drain(60_000);
  finish();
  await drained;
  expect((await held).connection).toBe('close');
});

it('sends the rest of a response that has ended, and then closes all connections', async () => {
  const response = await send('/large');
  await ask('/');
  const closed = once(server, 'close');
  const drained = drain.drain(patienceMs);
  expect(Buffer.concat(await response.toArray()).length).toBe(large.length);
  await Promise.all([drained, closed]);
});
