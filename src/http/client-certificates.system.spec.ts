import 'reflect-metadata';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request as httpsRequest } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Controller, Get, Module, Post, Req, Res } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { NestExpressApplication } from '@nestjs/platform-express';
import type { Request, Response } from 'express';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  makeCertificates,
  type Certificates,
} from '../../test/fixtures/secured/broker-accounts.js';
import { callerName } from './access/caller.js';
import { HttpAuthenticator } from './access/http-authenticator.js';
import { ConnectionLimitingExpressAdapter } from './connection-limiting-express-adapter.js';
import { HttpsFiles } from './https-files.js';
import { DroppedConnectionCounter } from './open-connections.js';

@Controller()
class Who {
  @Get(['who', 'livez', 'metrics'])
  who(@Req() request: Request, @Res() response: Response): void {
    response.json({ caller: callerName(request) });
  }

  @Post('api/v1/reveal/:namespace/:kind')
  reveal(@Req() request: Request, @Res() response: Response): void {
    this.who(request, response);
  }
}

@Module({ controllers: [Who] })
class WhoModule {}

let folder: string;
let certificates: Certificates;
let app: NestExpressApplication;
let files: HttpsFiles;
let port: number;
let probePort: number;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-mtls-'));
  certificates = makeCertificates(folder);
  const { cert, key, ca } = certificates;
  writeFileSync(join(folder, 'clients.pem'), readFileSync(ca));
  const silent = { info: () => undefined, error: () => undefined };
  files = new HttpsFiles({ cert, key, ca: join(folder, 'clients.pem') }, silent);
  const adapter = new ConnectionLimitingExpressAdapter(
    files,
    new DroppedConnectionCounter(console),
  );
  const options = { logger: false, bodyParser: false } as const;
  app = await NestFactory.create<NestExpressApplication>(WhoModule, adapter, options);
  const door = new HttpAuthenticator({
    tokens: null,
    loopbackNames: null,
    isTls: true,
    onlyReads: () => false,
    onRefused: () => undefined,
  });
  app.use(door.handle);
  await app.listen(0, '127.0.0.1');
  port = ((app.getHttpServer() as { address(): unknown }).address() as AddressInfo).port;
  probePort = await adapter.listenForProbes(0, '127.0.0.1');
});
afterAll(async () => {
  await app.close();
  rmSync(folder, { recursive: true });
});

/** Returns the response body, or the error if the request failed. */
function ask(
  own: { cert?: Buffer; key?: Buffer },
  to = port,
  path = '/who',
  method = 'GET',
): Promise<string> {
  const ca = readFileSync(certificates.ca);
  const options = { host: '127.0.0.1', port: to, path, method, agent: false, ca };
  return new Promise((resolve) => {
    const sent = httpsRequest({ ...options, ...own }, (response) => {
      let text = String(response.headers['strict-transport-security']);
      response.on('data', (chunk: Buffer) => (text += ` ${chunk.toString()}`));
      response.on('end', () => resolve(text));
    });
    sent.on('error', (error) => resolve(`refused: ${error.message}`));
    sent.end();
  });
}

describe('when client certificates are required', () => {
  it('a certificate from the CA is accepted and identifies the caller', async () => {
    const [cert, key] = [certificates.clientCert, certificates.clientKey];
    const answer = await ask({ cert: readFileSync(cert), key: readFileSync(key) });
    expect(answer).toBe('max-age=31536000 {"caller":"certificate:ops"}');
  });

  it('a certificate may reveal on a node without a tokens file, but not on the probe port', async () => {
    const [cert, key] = [certificates.clientCert, certificates.clientKey];
    const proved = { cert: readFileSync(cert), key: readFileSync(key) };
    const path = '/api/v1/reveal/prod/customer';
    expect(await ask(proved, port, path, 'POST')).toContain('certificate:ops');
    expect(await ask({}, port, path, 'POST')).toMatch(/^refused: /);
    expect(await ask({}, probePort, path, 'POST')).toBe('undefined');
  });

  it('a client without a certificate, or with one from another CA, cannot connect', async () => {
    expect(await ask({})).toMatch(/^refused: /);
    const other = makeCertificates(join(folder, 'other'));
    const foreign = { cert: readFileSync(other.clientCert), key: readFileSync(other.clientKey) };
    expect(await ask(foreign)).toMatch(/^refused: /);
  });

  it('the probe port requires a certificate for metrics but not for probes', async () => {
    const other = makeCertificates(join(folder, 'forger'));
    const forged = { cert: readFileSync(other.clientCert), key: readFileSync(other.clientKey) };
    for (const own of [{}, forged]) {
      expect(await ask(own, probePort, '/livez')).toBe('max-age=31536000 {"caller":null}');
      expect(await ask(own, probePort, '/metrics')).toBe('undefined');
    }
    const [cert, key] = [certificates.clientCert, certificates.clientKey];
    const proved = { cert: readFileSync(cert), key: readFileSync(key) };
    expect(await ask(proved, probePort, '/metrics')).toContain('certificate:ops');
  });

  it('another authority takes effect on both ports, but a broken file does not', async () => {
    const next = makeCertificates(join(folder, 'next'));
    const accepts = async ({ clientCert, clientKey }: Certificates) => {
      const own = { cert: readFileSync(clientCert), key: readFileSync(clientKey) };
      const answers = [await ask(own), await ask(own, probePort, '/metrics')];
      return answers.map((answer) => answer.includes('certificate:ops'));
    };
    const authority = readFileSync(next.ca, 'utf8');
    for (const broken of ['', 'no certificate', authority + authority.slice(0, 100)]) {
      writeFileSync(join(folder, 'clients.pem'), broken);
      files.reload();
      expect(await accepts(certificates)).toEqual([true, true]);
    }
    writeFileSync(join(folder, 'clients.pem'), authority);
    files.reload();
    expect(await accepts(next)).toEqual([true, true]);
    expect(await accepts(certificates)).toEqual([false, false]);
    expect(await ask({})).toMatch(/^refused: /);
  });
});
