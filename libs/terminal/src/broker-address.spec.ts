import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { brokerAddressFromEnv } from './broker-address.js';
import { resolveConnectionSettings } from '@metad/metactl/session/context.js';

const env = {
  NATS_URL: 'nats://a:4222, nats://b:4222',
  NATS_CREDS: '',
  NATS_NKEY: '/keys/ops.nk',
  NATS_TLS_CA: '/tls/ca.pem',
  NATS_TLS_CERT: '/tls/ops.pem',
  NATS_TLS_KEY: '/tls/ops.key',
  NATS_INBOX_PREFIX: '_INBOX.ops',
};

describe('the broker address from the environment', () => {
  it('includes all credentials in the environment', () => {
    expect(brokerAddressFromEnv(env.NATS_URL, env)).toEqual({
      servers: ['nats://a:4222', 'nats://b:4222'],
      nkey: '/keys/ops.nk',
      tlsCa: '/tls/ca.pem',
      tlsCert: '/tls/ops.pem',
      tlsKey: '/tls/ops.key',
      inboxPrefix: '_INBOX.ops',
    });
  });

  it('is the same for metactl', () => {
    const { broker } = resolveConnectionSettings(undefined, env);
    expect(broker).toEqual(brokerAddressFromEnv(env.NATS_URL, env));
  });

  it('takes handshake_first from a variable or from a context', () => {
    const variable = (NATS_TLS_HANDSHAKE_FIRST: string) =>
      brokerAddressFromEnv('a', { NATS_TLS_HANDSHAKE_FIRST });
    expect(variable('on').tlsFirst).toBe(true);
    expect(() => variable('yes')).toThrow('NATS_TLS_HANDSHAKE_FIRST must be on or off');
    const home = mkdtempSync(join(tmpdir(), 'metad-context-'));
    mkdirSync(join(home, 'nats/context'), { recursive: true });
    writeFileSync(join(home, 'nats/context/prod.json'), '{"tls_first": true}');
    expect(resolveConnectionSettings('prod', { XDG_CONFIG_HOME: home }).broker.tlsFirst).toBe(true);
  });

  it('can be read from a file, which keeps it out of the process list', () => {
    const file = join(mkdtempSync(join(tmpdir(), 'metad-url-')), 'nats');
    writeFileSync(file, 'nats://ops:secret@c:4222\n');
    const { broker } = resolveConnectionSettings(undefined, { NATS_URL_FILE: file });
    expect(broker.servers).toEqual(['nats://ops:secret@c:4222']);
    const missing = () => resolveConnectionSettings(undefined, { NATS_URL_FILE: `${file}-not` });
    expect(missing).toThrow(/^NATS_URL_FILE cannot be read: ENOENT/);
  });
});
