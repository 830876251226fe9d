import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { SignJWT } from 'jose';
import { KeysUnavailableError, OpenIdProvider } from '../../src/auth/oidc/open-id-provider.js';
import { BearerTokenAuthenticator } from '../../src/auth/tokens/bearer-token-authenticator.js';
import { TokenStore } from '../../src/auth/tokens/token-store.js';
import { readConfiguration } from '@metad/settings/configuration.js';

// The server imitates the issuer in a Kubernetes API server: it requires a bearer token, names no
// sign-in endpoints and offers its keys only as application/jwk-set+json.

const folder = mkdtempSync(join(tmpdir(), 'metad-service-accounts-'));
const tokensFile = join(folder, 'tokens.json');
const discoveryTokenFile = join(folder, 'token');
const sub = 'system:serviceaccount:billing:api';
const groups = [
  { group: sub, role: 'writer', namespaces: ['billing'] },
  { group: 'billing', role: 'reader' },
];
writeFileSync(tokensFile, JSON.stringify({ groups }));
const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
const keys = [{ ...publicKey.export({ format: 'jwk' }), use: 'sig', alg: 'RS256', kid: 'one' }];
let issuer: string;
let extraMetadata: object;
let now: number;

const server = createServer(({ url, headers }, response) => {
  const metadata = {
    issuer,
    jwks_uri: `${issuer}/openid/v1/jwks`,
    response_types_supported: ['id_token'],
    subject_types_supported: ['public'],
    id_token_signing_alg_values_supported: ['RS256'],
    ...extraMetadata,
  };
  const isKeys = url === '/openid/v1/jwks';
  const type = isKeys ? 'application/jwk-set+json' : 'application/json';
  if (headers.authorization !== 'Bearer current') response.writeHead(401).end();
  else if (!headers.accept?.includes(type)) response.writeHead(406).end();
  else response.setHeader('content-type', type).end(JSON.stringify(isKeys ? { keys } : metadata));
});

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
beforeEach(() => {
  now = Date.now();
  extraMetadata = {};
  writeFileSync(discoveryTokenFile, 'current\n');
});
afterAll(() => {
  server.close().closeAllConnections();
  rmSync(folder, { recursive: true });
});

function open(env: NodeJS.ProcessEnv = {}) {
  const { http } = readConfiguration({
    METAD_NODE: 'n1',
    NATS_URL: 'nats://127.0.0.1:4222',
    METAD_HTTP_TOKENS_FILE: tokensFile,
    METAD_OIDC_ISSUER: issuer,
    METAD_OIDC_CLIENT_ID: 'metad',
    METAD_OIDC_GROUPS_CLAIM: 'sub',
    METAD_OIDC_DISCOVERY_TOKEN_FILE: discoveryTokenFile,
    ...env,
  });
  const ignore = () => undefined;
  const provider = new OpenIdProvider(http.openId!, ignore, () => now);
  const store = new TokenStore(tokensFile, { onReload: ignore, onTrouble: ignore });
  const authenticator = new BearerTokenAuthenticator(store, provider, () => now);
  const authenticate = async (audience = 'metad') => {
    const account = { namespace: 'billing', serviceaccount: { name: 'api' } };
    const token = await new SignJWT({ iss: issuer, sub, aud: [audience], 'kubernetes.io': account })
      .setProtectedHeader({ alg: 'RS256', kid: 'one' })
      .setIssuedAt()
      .setExpirationTime('1h')
      .sign(privateKey);
    return authenticator.find(token);
  };
  return { provider, authenticate };
}

it.each([
  ['sub', 'writer'],
  ['kubernetes.io.namespace', 'reader'],
])('gives a service account a role by its claim %s', async (claim, role) => {
  const holder = await open({ METAD_OIDC_GROUPS_CLAIM: claim }).authenticate();
  expect(holder.name).toBe('system_serviceaccount_billing_api');
  expect(holder.rights()).toMatchObject([{ role }]);
});

it.each([{}, { authorization_endpoint: 'urn:kubernetes:programmatic_authorization' }])(
  'discovers an issuer with the endpoints %j, and offers no sign-in',
  async (endpoints) => {
    extraMetadata = endpoints;
    const { provider } = open();
    await provider.refresh();
    expect([provider.isDiscovered, provider.signIn]).toEqual([true, null]);
  },
);

it('accepts only the client id and the configured audiences', async () => {
  const { authenticate } = open({ METAD_OIDC_AUDIENCES: 'deployer, router' });
  for (const audience of ['metad', 'deployer', 'router'])
    expect((await authenticate(audience)).rights()).toHaveLength(1);
  await expect(authenticate(issuer)).rejects.toThrow(/"aud"/);
  expect(() => open({ METAD_OIDC_AUDIENCES: 'router,' })).toThrow(/empty audience/);
});

it.each([
  ['outdated', /openid-configuration returned HTTP 401$/],
  ['two\nlines', /must contain one bearer token$/],
])('reports the discovery token %j, and reads its replacement', async (content, reason) => {
  writeFileSync(discoveryTokenFile, content);
  const { authenticate } = open();
  await expect(authenticate()).rejects.toThrow(KeysUnavailableError);
  await expect(authenticate()).rejects.toThrow(reason);
  writeFileSync(discoveryTokenFile, 'current');
  now += 1_000;
  expect((await authenticate()).rights()).toHaveLength(1);
});
