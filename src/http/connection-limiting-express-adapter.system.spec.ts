import 'reflect-metadata';
import { once } from 'node:events';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { Controller, Get, Module, Post, Req, Res, type INestApplication } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { Request, Response } from 'express';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { RawBodyMiddleware } from './raw-body.middleware.js';
import {
  HTTP_LIMITS,
  ConnectionLimitingExpressAdapter,
} from './connection-limiting-express-adapter.js';
import { DroppedConnectionCounter } from './open-connections.js';

const bodies = new RawBodyMiddleware({ limits: { requestBytesMax: 1_000 } } as never, {} as never);

@Controller()
class Echo {
  @Get('here')
  here(@Res() response: Response): void {
    response.send('here');
  }

  @Post('echo')
  async echo(@Req() request: Request, @Res() response: Response): Promise<void> {
    await bodies.use(request, response, () => void response.json(request.body));
  }
}

@Module({ controllers: [Echo] })
class EchoModule {}

const connectionsMax = 32;
let port: number;
const opened: Socket[] = [];

/** Runs a server with these limits during the tests of the enclosing `describe`. */
function useServer(limits): void {
  let app: INestApplication;
  beforeAll(async () => {
    const adapter = new ConnectionLimitingExpressAdapter(
      null,
      new DroppedConnectionCounter({ warn: () => undefined }),
      { ...HTTP_LIMITS, ...limits },
    );
    app = await NestFactory.create(EchoModule, adapter, { logger: false, bodyParser: false });
    await app.listen(0, '127.0.0.1');
    port = ((app.getHttpServer() as { address(): unknown }).address() as AddressInfo).port;
  });
  afterEach(() => {
    for (const socket of opened.splice(0)) socket.destroy();
  });
  afterAll(() => app.close());
}

async function dial(): Promise<Socket> {
  const socket = connect(port, '127.0.0.1');
  opened.push(socket);
  socket.on('error', () => undefined);
  await once(socket, 'connect');
  return socket;
}

/** Returns all data received until the server closes or resets the connection. */
async function untilClosed(socket: Socket): Promise<string> {
  let text = '';
  socket.on('data', (chunk: Buffer) => (text += chunk.toString()));
  if (!socket.closed) await new Promise((resolve) => socket.once('close', resolve));
  return text;
}

const read = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}/here`)).text();

const aMoment = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 20));

/** On a busy machine, the short time limits can also expire for an ordinary request. */
async function untilServed(): Promise<void> {
  while ((await read().catch(() => '')) !== 'here') await aMoment();
}

/**
 * Writes `text` repeatedly until the server replies. Each write follows the event loop's poll for
 * input, because a write to a closed connection would discard the unread reply.
 */
function drip(socket: Socket, text: string): void {
  const write = () => socket.bytesRead === 0 && socket.write(text);
  const timer = setInterval(() => setImmediate(write), 50);
  socket.once('close', () => clearInterval(timer));
}

describe('a slow client that', () => {
  useServer({ headersTimeoutMs: 300, requestTimeoutMs: 600, checkEveryMs: 50 });

  it('sends the request headers slowly is disconnected', async () => {
    const socket = await dial();
    socket.write('GET /here HTTP/1.1\r\nHost: localhost\r\n');
    drip(socket, 'X-A: b\r\n');
    expect(await untilClosed(socket)).toMatch(/^HTTP\/1\.1 408 /);
    await untilServed();
  });

  it('sends nothing is disconnected', async () => {
    expect(await untilClosed(await dial())).toMatch(/^HTTP\/1\.1 408 /);
    await untilServed();
  });

  it('sends a body slowly is disconnected', async () => {
    const socket = await dial();
    const head = 'Host: localhost\r\nContent-Type: application/json\r\nContent-Length: 500\r\n';
    socket.write(`POST /echo HTTP/1.1\r\n${head}\r\n`);
    drip(socket, ' ');
    expect(await untilClosed(socket)).toMatch(/^HTTP\/1\.1 408 /);
    await untilServed();
  });
});

describe('a client that', () => {
  useServer({ connectionsMax, headersTimeoutMs: 0, requestTimeoutMs: 0 });

  it('exceeds the connection limit is rejected until it closes connections', async () => {
    const sockets = await Promise.all(Array.from({ length: 20 }, dial));
    for (const socket of sockets) socket.resume();
    const open = () => sockets.filter((socket) => !socket.closed && !socket.readableEnded);
    while (open().length > connectionsMax / 4) await aMoment();
    await aMoment();
    expect(open().length).toBeGreaterThan(0);
    for (const socket of sockets) socket.destroy();
    // The server notices each close separately, and rejects connections until then.
    await untilServed();
  });

  const post = 'POST /echo HTTP/1.1\r\nHost: a\r\n';
  it.each([
    ['a large head', `GET /here HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(20_000)}\r\n\r\n`, 431],
    ['what is no HTTP', 'HELLO\r\n\r\n', 400],
    ['two lengths', `${post}Content-Length: 2\r\nContent-Length: 3\r\n\r\n{}`, 400],
    [
      'a length and chunks, to smuggle a second request',
      `${post}Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n`,
      400,
    ],
    ['a head without a host', 'GET /here HTTP/1.1\r\n\r\n', 400],
  ])('sends %s is refused', async (_what, text, status) => {
    const socket = await dial();
    socket.write(text);
    expect(await untilClosed(socket)).toMatch(new RegExp(`^HTTP/1\\.1 ${status} `));
    expect(await read()).toBe('here');
  });
});
