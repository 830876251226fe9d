import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Holders, type Holder } from '../../src/auth/tokens/holders.js';
import { newToken, hashOf } from '../../src/auth/tokens/tokens-file.js';
import { OpenIdProvider } from '../../src/auth/oidc/open-id-provider.js';
import { TokenBook } from '../../src/auth/tokens/token-book.js';
import express from 'express';
import { generateKeyPair, SignJWT, UnsecuredJWT } from 'jose';
import { callerName } from '../../src/http/access/caller.js';
import { FrontDoor } from '../../src/http/access/front-door.js';
import { TestProvider } from '../fixtures/secured/open-id-provider.js';

// Everything but the network's distance is real: keys, signatures, the provider's answers.

const minuteMs = 60_000;
const static_ = newToken();
const FILE = {
  tokens: [{ name: 'ci', role: 'reader', sha256: hashOf(static_).toString('hex') }],
  groups: [
    { group: 'platform', role: 'operator' },
    { group: 'billing', role: 'writer', namespaces: ['billing'] },
    { group: 'billing', role: 'reader', namespaces: ['prices'] },
  ],
};

let folder: string;
let provider: TestProvider;
let known: OpenIdProvider;
let book: TokenBook;
let holders: Holders;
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
  book = new TokenBook(join(folder, 'tokens.json'), events, () => now);
  holders = new Holders(book, known, () => now);
}

const write = (file: object) => writeFileSync(join(folder, 'tokens.json'), JSON.stringify(file));
const rolesOf = (holder: Holder) => holder.rights().map(({ role }) => role);

describe('a person', () => {
  it('may do what any group of theirs may, as the file stands now', async () => {
    const person = await holders.find(
      await provider.sign({ email: 'ann@example.com', groups: ['billing', 'platform', 'chess'] }),
    );
    expect([person.kind, person.name]).toEqual(['person', 'ann@example.com']);
    expect(rolesOf(person)).toEqual(['operator', 'writer', 'reader']);
    write({ groups: [{ group: 'chess', role: 'reader' }] });
    book.reload();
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
  ])('with %j is called %s', async (claims, name) => {
    expect((await holders.find(await provider.sign(claims))).name).toBe(name);
  });

  it.each([['platform'], [['platform', 7, null]]])('may be in %j', async (groups) => {
    expect(rolesOf(await holders.find(await provider.sign({ groups })))).toEqual(['operator']);
  });
});

describe('a token is refused that', () => {
  const seconds = (ms: number) => Math.floor((Date.now() + ms) / 1_000);
  const usual = () => ({ iss: provider.issuer, aud: 'metad', sub: 'x', exp: seconds(minuteMs) });
  const cases: readonly [string, () => string | Promise<string>, RegExp][] = [
    ['is meant for somebody else', () => provider.sign({ aud: 'shop' }), /"aud"/],
    ['is of another issuer', () => provider.sign({ iss: 'https://evil.example' }), /"iss"/],
    ['has expired', () => provider.sign({ exp: seconds(-minuteMs) }), /"exp"/],
    ['never expires', () => provider.sign({ exp: undefined }), /"exp"/],
    ['is not good yet', () => provider.sign({ nbf: seconds(minuteMs) }), /"nbf"/],
    ['is signed by nobody', () => new UnsecuredJWT(usual()).encode(), /"alg"/],
    [
      'is signed with the public key as a secret',
      () =>
        new SignJWT(usual())
          .setProtectedHeader({ alg: 'HS256', kid: provider.publicKey.kid ?? '' })
          .sign(new TextEncoder().encode(JSON.stringify(provider.publicKey))),
      /"alg"/,
    ],
    [
      'borrows the name of a key',
      async () => provider.sign({}, (await generateKeyPair('ES256')).privateKey),
      /signature/,
    ],
    ['is huge', () => provider.sign({ groups: 'x'.repeat(20_000) }), /longer/],
    ['is none', () => 'eyJ.eyJ.x', /invalid/],
  ];
  it.each(cases)('%s', async (_what, make, reason) => {
    await expect(holders.find(await make())).rejects.toThrow(reason);
  });
});

describe('the provider', () => {
  const keysAsked = () => provider.asked.filter((path) => path === '/keys').length;

  it('is asked again for a key that is new, and not for each that is invented', async () => {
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

  it('may withdraw a key', async () => {
    const token = await provider.sign({ exp: Math.floor(now / 1_000) + 3_600 });
    await holders.find(token);
    await provider.rotate();
    now += 11 * minuteMs;
    await holders.find(token); // Nobody waits for the answer.
    await known.ask();
    await expect(holders.find(token)).rejects.toThrow(/no applicable key/);
  });

  it('can be away: people go on whose key is known, and programs always', async () => {
    const token = await provider.sign({ exp: Math.floor(now / 1_000) + 3_600 });
    await holders.find(token);
    const { issuer } = provider;
    await provider.stop();
    now += 20 * minuteMs;
    expect((await holders.find(token)).name).toBe('someone');
    await known.ask();
    expect((await holders.find(token)).name).toBe('someone');
    expect(troubles).toEqual([expect.stringMatching(/./)]);
    open(issuer);
    await expect(holders.find(token)).rejects.toThrow(/not known/);
    expect((await holders.find(static_)).name).toBe('ci');
  });

  it('must call itself what it is called here', async () => {
    open(`${provider.issuer}/`);
    await expect(holders.find(await provider.sign({}))).rejects.toThrow(/not known/);
    expect(troubles).toEqual([`it calls itself ${provider.issuer}`]);
  });

  it.each([
    ['endless', 'x'.repeat(300_000)],
    ['no JSON', '<html>'],
    ['no keys', '{"keys":7}'],
  ])('is not believed when what it says is %s', async (_what, text) => {
    provider.spoiled = text;
    await expect(holders.find(await provider.sign({}))).rejects.toThrow(/not known/);
    expect(troubles).toHaveLength(1);
    provider.spoiled = null;
    now += minuteMs;
    await holders.find(await provider.sign({}));
    expect(troubles.at(-1)).toBeNull();
  });
});

describe('at the front door', () => {
  it('a person is let in, refused or unknown, and only the log says why', async () => {
    const told: string[] = [];
    const door = new FrontDoor({
      tokens: book,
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
    expect(await ask({ groups }, 'billing')).toBe('200 person:ann@example.com');
    expect(await ask({ groups }, 'prices')).toBe(
      '403 a writer and a reader may not write in prices',
    );
    expect(await ask({}, 'prices')).toBe('403 somebody of no known group may not write in prices');
    expect(await ask({ groups, aud: 'shop' }, 'billing')).toBe(nobody);
    expect(told).toEqual([
      expect.stringMatching(/^person:ann@example.com FORBIDDEN: a writer and a reader/),
      expect.stringMatching(/^person:ann@example.com FORBIDDEN: somebody/),
      expect.stringMatching(/^null UNAUTHENTICATED: .* unexpected "aud" claim value$/),
    ]);
    server.close();
  });
});
