import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, it } from '@jest/globals';
import { testPort } from '../../fixtures/ports.js';
import { makeCertificates } from '../../fixtures/secured/broker-accounts.js';

const root = join(import.meta.dirname, '../../..');
const folder = mkdtempSync(join(tmpdir(), 'metad-health-check-'));
const servers: http.Server[] = [];

afterEach(() => servers.splice(0).forEach((server) => server.close()));
afterAll(() => rmSync(folder, { recursive: true }));

/** Runs the Dockerfile's HEALTHCHECK command in the image's environment. Returns its exit code. */
async function check(settings: Record<string, string>) {
  const dockerfile = readFileSync(join(root, 'Dockerfile'), 'utf8');
  const [, command = ''] = /^HEALTHCHECK .*\\\n\s*CMD (.*)$/m.exec(dockerfile) ?? [];
  const [, ...args] = JSON.parse(command) as string[];
  const env = { METAD_HTTP_HOST: '0.0.0.0', ...settings };
  const [code] = await once(spawn(process.execPath, args, { cwd: root, env }), 'exit');
  return code as number;
}

async function serve(server: http.Server, status: number, host = '127.0.0.1') {
  server.on('request', ({ url }, response) => {
    response.writeHead(url === '/livez' ? status : 404).end();
  });
  servers.push(server);
  const port = await testPort();
  await once(server.listen(port, host), 'listening');
  return port;
}

describe('the health check of the image', () => {
  it('passes on the default probe port', async () => {
    const port = await serve(http.createServer(), 200);
    expect(await check({ METAD_HTTP_PORT: String(port - 1000) })).toBe(0);
  });

  it('passes with TLS', async () => {
    const { cert, key } = makeCertificates(folder);
    const server = https.createServer({ cert: readFileSync(cert), key: readFileSync(key) });
    const port = await serve(server, 200);
    const tls = { METAD_HTTP_TLS_CERT: cert, METAD_HTTP_TLS_KEY: key };
    expect(await check({ ...tls, METAD_PROBE_PORT: String(port) })).toBe(0);
  });

  it('passes if the node listens on one address', async () => {
    const port = await serve(http.createServer(), 200, '127.0.0.2');
    expect(await check({ METAD_HTTP_HOST: '127.0.0.2', METAD_PROBE_PORT: String(port) })).toBe(0);
  });

  it('uses the HTTP port if the probe port is random', async () => {
    const port = await serve(http.createServer(), 200);
    expect(await check({ METAD_PROBE_PORT: '0', METAD_HTTP_PORT: String(port) })).toBe(0);
  });

  it('fails if the node is not live or does not listen', async () => {
    const port = await serve(http.createServer(), 503);
    expect(await check({ METAD_PROBE_PORT: String(port) })).toBe(1);
    expect(await check({ METAD_PROBE_PORT: String(port + 1) })).toBe(1);
  });
});
