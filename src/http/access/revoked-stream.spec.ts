import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import express from 'express';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { hashToken, generateApiToken } from '@metad/settings/tokens-file.js';
import { TokenStore } from '../../auth/tokens/token-store.js';
import { requireKindAccess } from './caller.js';
import { HttpAuthenticator } from './http-authenticator.js';

// A token is checked when an event stream opens, but may be revoked while the stream is open.

const token = generateApiToken();
let folder: string;
let now: number;
let tokenStore: TokenStore;
let door: HttpAuthenticator;
let server: Server;
const reported: string[] = [];

const write = (more: object | null): void => {
  const sha256 = hashToken(token).toString('hex');
  const entry = { name: 'ci', role: 'reader', sha256, ...more };
  const tokens = more === null ? [] : [entry];
  writeFileSync(join(folder, 'tokens.json'), JSON.stringify({ tokens }));
};

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-revoked-'));
  now = Date.parse('2026-01-01T00:00:00Z');
  write({ expires: '2026-01-02T00:00:00Z' });
  const events = { onReload: () => undefined, onTrouble: () => undefined };
  tokenStore = new TokenStore(join(folder, 'tokens.json'), events, () => now);
  door = new HttpAuthenticator({
    tokens: tokenStore,
    loopbackNames: null,
    isTls: false,
    onlyReads: () => false,
    onRefused: ({ name, code }) => reported.push(`${name} ${code}`),
  });
  const app = express();
  app.use(door.handle);
  app.get('/api/v1/watch/prod', (request, response) => {
    requireKindAccess(request, () => 'resource');
    response.setHeader('Content-Type', 'text/event-stream');
    response.write('retry: 1000\n\n');
  });
  server = createServer(app).listen(0, '127.0.0.1');
  await once(server, 'listening');
});

afterEach(() => {
  server.closeAllConnections();
  server.close();
  rmSync(folder, { recursive: true });
});

async function openStream(): Promise<IncomingMessage> {
  const { port } = server.address() as AddressInfo;
  const headers = { authorization: `Bearer ${token}` };
  const sent = get({ port, host: '127.0.0.1', path: '/api/v1/watch/prod', headers });
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  await once(response, 'data');
  return response;
}

describe('a stream whose token', () => {
  it.each([
    ['was revoked', () => write(null)],
    ['may not read there any more', () => write({ namespaces: ['test'] })],
    ['may not read that kind any more', () => write({ kinds: ['tenant'] })],
    ['has expired', () => void (now += 2 * 86_400_000)],
  ])('%s is cut off', async (_what, change) => {
    const stream = await openStream();
    door.review();
    expect(stream.destroyed).toBe(false);
    const ended = new Promise((resolve) => stream.on('error', resolve).on('close', resolve));
    change();
    tokenStore.reload();
    door.review();
    await ended;
    expect(reported.splice(0)).toEqual(['token:ci UNAUTHENTICATED']);
  });
});
