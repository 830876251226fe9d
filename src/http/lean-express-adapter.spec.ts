import 'reflect-metadata';
import { Controller, Get, HttpCode, Module, Post, Req } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { PreEncodedJsonReply } from '@metad/contract/requests';
import { ConnectionLimitingExpressAdapter } from './connection-limiting-express-adapter.js';
import { DroppedConnectionCounter } from './open-connections.js';

// Parsing and encoding this text again would remove its space and the number's zero.
const text = '{"name": "zürich","size":1.0}';

@Controller()
class Routes {
  @Post('encoded')
  @HttpCode(202)
  encoded() {
    return new PreEncodedJsonReply(text);
  }

  @Get('plain')
  plain(@Req() request) {
    return { path: request.path, query: request.query, trusts: request.app.get('trust proxy') };
  }
}

@Module({ controllers: [Routes] })
class RoutesModule {}

const dropped = new DroppedConnectionCounter({ warn: () => undefined });
const adapter = new ConnectionLimitingExpressAdapter(null, dropped);
let app;
let url;

beforeAll(async () => {
  app = await NestFactory.create(RoutesModule, adapter, { logger: false, bodyParser: false });
  await app.listen(0, '127.0.0.1');
  url = await app.getUrl();
});
afterAll(() => app.close());

it('sends an encoded reply unchanged, with the status of its route', async () => {
  const response = await fetch(`${url}/encoded`, { method: 'POST' });
  expect(response.status).toBe(202);
  expect(await response.text()).toBe(text);
  expect(response.headers.get('content-type')).toBe('application/json; charset=utf-8');
  expect(response.headers.get('content-length')).toBe(String(Buffer.byteLength(text)));
  expect(response.headers.has('etag')).toBe(false);
});

it("leaves other replies and the request's methods to Express", async () => {
  const response = await fetch(`${url}/plain?a=1`);
  expect(await response.json()).toEqual({ path: '/plain', query: { a: '1' }, trusts: false });
  expect(response.headers.has('etag')).toBe(true);
});

it('creates requests and responses with the prototypes that Express gives them', async () => {
  const seen = [];
  const record = (...messages) => seen.push(...messages.map((one) => Object.getPrototypeOf(one)));
  app.getHttpServer().prependOnceListener('request', record).once('request', record);
  await (await fetch(`${url}/plain`)).text();
  const [request, response, requestInExpress, responseInExpress] = seen;
  expect(seen).toHaveLength(4);
  expect(request === requestInExpress && response === responseInExpress).toBe(true);
});
