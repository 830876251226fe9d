import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  BearerTokenAuthenticator,
  type TokenHolder,
} from '../../src/auth/tokens/bearer-token-authenticator.js';
import { generateApiToken, hashToken } from '@metad/settings/tokens-file.js';
import { KeysUnavailableError, OpenIdProvider } from '../../src/auth/oidc/open-id-provider.js';
import { TokenStore } from '../../src/auth/tokens/token-store.js';
import express from 'express';
import { errors, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose';
import { callerName } from '../../src/http/access/caller.js';
import { HttpAuthenticator } from '../../src/http/access/http-authenticator.js';
import { TestProvider } from '../fixtures/secured/open-id-provider.js';

// These tests use real keys, real signatures and an OpenID provider that runs locally.

const minuteMs = 60_000;
const static_ = generateApiToken();
const FILE = {
  tokens: [{ name: 'ci', role: 'reader', sha256: hashToken(static_).toString('hex') }],
  groups: [
    { group: 'platform', role: 'operator' },
    { group: 'billing', role: 'writer', namespaces: ['billing'] },
    { group: 'billing', role: 'reader', namespaces: ['prices'] },
  ],
};

let folder: string;
let provider: TestProvider;
let known: OpenIdProvider;
let tokenStore: TokenStore;
let holders: BearerTokenAuthenticator;
let now: number;
let troubles: (string | null)[];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-people-'));
  provider = await TestProvider.start();
  now = Date.now();
  troubles = [];
  open();
});

afterEach(async () => {
  await provider.stop().catch(() => undefined);
  rmSync(folder, { recursive: true });
});

function open(issuer = provider.issuer): void {
  const settings = { issuer, clientId: provider.clientId, groupsClaim: 'groups' };
  known = new OpenIdProvider(
    settings,
    (reason) => troubles.push(reason),
    () => now,
  );
  write(FILE);
  const events = { onReload: () => undefined, onTrouble: () => undefined };
  tokenStore = new TokenStore(join(folder, 'tokens.json'), events, () => now);
  holders = new BearerTokenAuthenticator(tokenStore, known, () => now);
}

const write = (file: object) => writeFileSync(join(folder, 'tokens.json'), JSON.stringify(file));
const rolesOf = (holder: TokenHolder) => holder.rights().map(({ role }) => role);

describe('a user', () => {
  it('has the roles of all their groups, according to the current tokens file', async () => {
    const person = await holders.find(
      await provider.sign({ email: 'ann@example.com', groups: ['billing', 'platform', 'chess'] }),
    );
    expect([person.kind, person.name]).toEqual(['person', 'ann@example.com']);
    expect(rolesOf(person)).toEqual(['operator', 'writer', 'reader']);
    write({ groups: [{ group: 'chess', role: 'reader' }] });
    tokenStore.reload();
    expect(rolesOf(person)).toEqual(['reader']);
    now += 6 * minuteMs;
    expect(rolesOf(person)).toEqual([]);
  });

  it.each([
    [{ email: 'a b\n"c"@example.com' }, 'a_b__c_@example.com'],
    [{ email: 'x'.repeat(500) }, 'x'.repeat(128)],
    [{ preferred_username: 'ann', email: 7 }, 'ann'],
    [{ email: 'boss@example.com', email_verified: false }, 'someone'],
    [{ preferred_username: 'boss@example.com', email_verified: 'false' }, 'someone'],
    [{}, 'someone'],
  ])('with the claims %j is named %s', async (claims, name) => {
    expect((await holders.find(await provider.sign(claims))).name).toBe(name);
  });

  it.each([['platform'], [['platform', 7, null]]])(
    'gets a role from the groups claim %j',
    async (groups) => {
      expect(rolesOf(await holders.find(await provider.sign({ groups })))).toEqual(['operator']);
    },
  );
});

describe('a token is rejected when it', () => {
  const seconds = (ms: number) => Math.floor((Date.now() + ms) / 1_000);
  const usual = () => ({ iss: provider.issuer, aud: 'metad', sub: 'x', exp: seconds(minuteMs) });
  const cases: readonly [string, () => string | Promise<string>, RegExp][] = [
    ['has another audience', () => provider.sign({ aud: 'shop' }), /"aud"/],
    ['has another issuer', () => provider.sign({ iss: 'https://evil.example' }), /"iss"/],
    ['has expired', () => provider.sign({ exp: seconds(-minuteMs) }), /"exp"/],
    ['has no expiry time', () => provider.sign({ exp: undefined }), /"exp"/],
    ['is not valid yet', () => provider.sign({ nbf: seconds(minuteMs) }), /"nbf"/],
    ['is unsigned', () => new UnsecuredJWT(usual()).encode(), /"alg"/],
    [
      'is signed with the public key as a secret',
      () =>
        new SignJWT(usual())
          .setProtectedHeader({ alg: 'HS256', kid: provider.publicKey.kid ?? '' })
          .sign(new TextEncoder().encode(JSON.stringify(provider.publicKey))),
      /"alg"/,
    ],
    [
      'is signed with another key under a known key id',
      async () => provider.sign({}, (await generateKeyPair('ES256')).privateKey),
      /signature/,
    ],
    ['is too long', () => provider.sign({ groups: 'x'.repeat(20_000) }), /longer/],
    ['is not a valid JWT', () => 'eyJ.eyJ.x', /invalid/],
  ];
  it.each(cases)('%s', async (_what, make, reason) => {
    await expect(holders.find(await make())).rejects.toThrow(reason);
  });
});

describe('the OpenID provider', () => {
  const keysAsked = () => provider.asked.filter((path) => path === '/keys').length;

  it('is asked for its keys again after a rotation, but not once per unknown key', async () => {
    await holders.find(await provider.sign({}));
    await provider.rotate();
    const token = await provider.sign({});
    await expect(holders.find(token)).rejects.toThrow(/no applicable key/);
    now += minuteMs;
    const many = Array.from({ length: 20 }, () => holders.find(token));
    expect(new Set((await Promise.all(many)).map(({ name }) => name))).toEqual(
      new Set(['someone']),
    );
    expect(keysAsked()).toBe(2);
  });

  it('must be asked before a token with a new key counts as invalid', async () => {
    await holders.find(await provider.sign({}));
    await provider.rotate();
    const token = await provider.sign({});
    await provider.rotate();
    await expect(holders.find(token)).rejects.toThrow(KeysUnavailableError);
    now += minuteMs;
    provider.spoiled = '<html>';
    await expect(holders.find(token)).rejects.toThrow(KeysUnavailableError);
    now += minuteMs;
    provider.spoiled = null;
    await expect(holders.find(token)).rejects.toThrow(errors.JWKSNoMatchingKey);
    await expect(holders.find(token)).rejects.toThrow(errors.JWKSNoMatchingKey);
  });

  it('is not asked for offline access by default', async () => {
    await known.refresh();
    expect(known.signIn?.scope).toBe('openid email groups');
  });

  it('can revoke a key', async () => {
    const token = await provider.sign({ exp: Math.floor(now / 1_000) + 3_600 });
    await holders.find(token);
    await provider.rotate();
    now += 11 * minuteMs;
    await holders.find(token); // This call starts a key refresh but does not wait for it.
    await known.refresh();
    await expect(holders.find(token)).rejects.toThrow(/no applicable key/);
  });

  it('can be unreachable: cached keys and static tokens still work', async () => {
    const token = await provider.sign({ exp: Math.floor(now / 1_000) + 3_600 });
    await holders.find(token);
    const { issuer } = provider;
    await provider.stop();
    now += 20 * minuteMs;
    expect((await holders.find(token)).name).toBe('someone');
    await known.refresh();
    expect((await holders.find(token)).name).toBe('someone');
    expect(troubles).toEqual([expect.stringMatching(/./)]);
    open(issuer);
    await expect(holders.find(token)).rejects.toThrow(/not been fetched/);
    expect((await holders.find(static_)).name).toBe('ci');
  });

  it('must report the configured issuer', async () => {
    open(`${provider.issuer}/`);
    const token = await provider.sign({ iss: `${provider.issuer}/` });
    await expect(holders.find(token)).rejects.toThrow(/not been fetched/);
    expect(troubles).toEqual([`the provider reports a different issuer: ${provider.issuer}`]);
  });

  it.each([
    ['too large', 'x'.repeat(300_000)],
    ['not JSON', '<html>'],
    ['not a key set', '{"keys":7}'],
  ])('is not trusted when its response is %s', async (_what, text) => {
    provider.spoiled = text;
    await expect(holders.find(await provider.sign({}))).rejects.toThrow(/not been fetched/);
    expect(troubles).toHaveLength(1);
    provider.spoiled = null;
    now += minuteMs;
    await holders.find(await provider.sign({}));
    expect(troubles.at(-1)).toBeNull();
  });
});

describe('HTTP authentication', () => {
  it('answers a user with 503, 200, 403 or 401, and reveals why a token is invalid only in the log', async () => {
    const told: string[] = [];
    const door = new HttpAuthenticator({
      tokens: tokenStore,
      provider: known,
      loopbackNames: null,
      isTls: false,
      now: () => now,
      onlyReads: () => false,
      onRefused: ({ name, code, reason }) => told.push(`${name} ${code}: ${reason}`),
    });
    const app = express();
    app.use(door.handle);
    app.use((request, response) => void response.json({ message: callerName(request) }));
    const server = app.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const ask = async (claims: object, namespace: string) => {
      const token = await provider.sign({ email: 'ann@example.com', ...claims });
      const url = `http://127.0.0.1:${port}/api/v1/commands/${namespace}/PlaceTenant`;
      const response = await fetch(url, {
        method: 'POST',
        headers: { authorization: `Bearer ${token}` },
      });
      const body = (await response.json()) as { message?: string; error?: { message: string } };
      return `${response.status} ${body.error?.message ?? body.message}`;
    };
    const groups = ['billing'];
    const nobody = '401 the token is not known, or has expired';
    provider.spoiled = '<html>';
    // These requests would exceed the limit on failed attempts if they counted as such.
    for (let attempt = 0; attempt < 25; attempt += 1)
      expect(await ask({ groups }, 'billing')).toMatch(/^503 the token cannot be verified until/);
    for (const invalid of [{ exp: 1 }, { aud: 'shop' }, { iss: 'another' }])
      expect(await ask({ groups, ...invalid }, 'billing')).toBe(nobody);
    expect(told.splice(0)[0]).toMatch(/^null OVERLOADED: .* not valid JSON/);
    provider.spoiled = null;
    now += 1_000;
    expect(await ask({ groups }, 'billing')).toBe('200 person:ann@example.com');
    expect(await ask({ groups }, 'prices')).toBe(
      '403 a writer and a reader may not write in prices',
    );
    expect(await ask({}, 'prices')).toMatch(/^403 .* has no claim "groups"/);
    expect(await ask({ groups: [] }, 'prices')).toBe(
      '403 a user who is in no configured group may not write in prices',
    );
    expect(await ask({ groups, aud: 'shop' }, 'billing')).toBe(nobody);
    expect(told).toEqual([
      expect.stringMatching(/^person:ann@example.com FORBIDDEN: a writer and a reader/),
      expect.stringMatching(/^person:ann@example.com FORBIDDEN: .* no claim "groups"/),
      expect.stringMatching(/^person:ann@example.com FORBIDDEN: a user who/),
      expect.stringMatching(/^null UNAUTHENTICATED: .* unexpected "aud" claim value$/),
    ]);
    server.close();
  });
});
