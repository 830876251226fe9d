import { createServer, type Http2Server, type IncomingHttpHeaders } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterEach, describe, expect, it } from '@jest/globals';
import { GrpcSession } from './grpc-session.js';

let server: Http2Server | null = null;
let session: GrpcSession | null = null;

/** Connects to a `node:http2` echo server, which returns no data for the path `/refused`. */
async function connected(seen: IncomingHttpHeaders[] = []): Promise<GrpcSession> {
  const echo = createServer().on('stream', (stream, headers) => {
    seen.push(headers);
    void buffer(stream).then((message) => {
      const isRefused = headers[':path'] === '/refused';
      stream.respond({ ':status': 200 }, { waitForTrailers: !isRefused, endStream: isRefused });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      if (!isRefused) stream.end(message);
    });
  });
  await new Promise<void>((resolve) => echo.listen(0, '127.0.0.1', resolve));
  server = echo;
  return (session = new GrpcSession(`http://127.0.0.1:${(echo.address() as AddressInfo).port}`));
}

const ask = (path: string, message: Buffer): Promise<Buffer> =>
  new Promise((resolve, reject) => {
    session?.call(path, message, (error, body) =>
      body ? resolve(body) : reject(error ?? new Error('no answer')),
    );
  });

afterEach(() => {
  session?.close();
  server?.close();
});

describe('GrpcSession calls', () => {
  it('are understood by an HTTP/2 server', async () => {
    const seen: IncomingHttpHeaders[] = [];
    await connected(seen);
    expect((await ask('/a.B/C', Buffer.from('hello'))).toString()).toBe('hello');
    expect(seen[0]).toMatchObject({
      ':method': 'POST',
      ':path': '/a.B/C',
      ':scheme': 'http',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
  });

  it("respect the server's flow-control window and receive the matching replies", async () => {
    await connected();
    const messages = Array.from({ length: 200 }, (_, at) => Buffer.alloc(2_000, at));
    const answers = await Promise.all(messages.map((message) => ask('/a', message)));
    expect(answers.every((answer, at) => answer.equals(messages[at] as Buffer))).toBe(true);
  });

  it('fail if the reply has no data or the connection is lost', async () => {
    await connected();
    await expect(ask('/refused', Buffer.from('a'))).rejects.toThrow('without data');
    session?.close();
    server?.close();
    await expect(ask('/a', Buffer.from('a'))).rejects.toThrow('connection lost');
  });
});
