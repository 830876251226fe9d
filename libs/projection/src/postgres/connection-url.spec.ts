import { expect, it } from '@jest/globals';
import { Client } from 'pg';
import { parseConnectionTargets } from './connection-url.js';

/** Returns what node-postgres reads from each target of a URL. No connection is opened. */
const clientsOf = (url: string) =>
  parseConnectionTargets(url, {})
    .filter(({ isFallback }) => !isFallback)
    .map(({ config }) => new Client(config));

it.each([
  ['postgres://u:p@a:1,b:2/d', ['a 1', 'b 2']],
  ['postgresql://u:p@[::1]:1,b:2/d?target_session_attrs=read-write', ['::1 1', 'b 2']],
  ['postgres://u:p@/d?host=a,b&port=1,2', ['a 1', 'b 2']],
  ['postgres://u:p@a,b/d?port=7', ['a 7', 'b 7']],
  ['postgres://u:p@%2Frun%2Fpg:1/d', ['/run/pg 1']],
  ['postgres://u:p@ignored:1/d?host=/run/my pg', ['/run/my pg 1']],
])('finds the hosts of %s', (url, expected) => {
  const clients = clientsOf(url);
  expect(clients.map(({ host, port }) => `${host} ${port}`)).toEqual(expected);
  for (const { user, password, database } of clients) {
    expect([user, password, database]).toEqual(['u', 'p', 'd']);
  }
});

it.each([
  'postgres://u:p%40%2C%2F@a:1/d',
  'postgres://u:p@,x@a:1/d%20e?application_name=x',
  'postgres://a:1?user=u&password=p%26q',
  'postgres://u@a:1',
  'postgres://u:100%@a:1/d',
  'postgres:///d?host=/run/pg',
])('reads %s as node-postgres does', (url) => {
  const fieldsOf = ({ host, port, user, password, database }: Client) => [
    host,
    port,
    user,
    password,
    database,
  ];
  expect(clientsOf(url).map(fieldsOf)).toEqual([fieldsOf(new Client({ connectionString: url }))]);
});

it.each([
  ['', {}, ['unverified', 'plain']],
  ['sslmode=allow', {}, ['plain', 'unverified']],
  ['sslrootcert=system', {}, ['verified']],
  ['', { PGSSLMODE: 'verify-full' }, ['verified']],
  ['sslmode=disable', { PGSSLMODE: 'require' }, ['plain']],
  ['sslmode=prefer', {}, ['unverified', 'plain']],
  ['sslmode=require&uselibpqcompat=true', {}, ['unverified']],
  ['sslmode=require&sslrootcert=system', {}, ['verified']],
  ['sslmode=verify-ca', {}, ['verified']],
  ['sslmode=no-verify', {}, ['unverified']],
  ['ssl=true', {}, ['verified']],
  ['ssl=0', {}, ['plain']],
  ['channel_binding=require', {}, ['verified']],
  ['sslmode=require&channel_binding=require', {}, ['verified']],
  ['sslmode=no-verify', { PGCHANNELBINDING: 'require' }, ['verified']],
  ['channel_binding=prefer', { PGCHANNELBINDING: 'require' }, ['unverified', 'plain']],
  ['channel_binding=disable&sslmode=disable', {}, ['plain']],
  ['sslmode=prefer&sslrootcert=system', {}, ['verified']],
  ['', { PGSSLROOTCERT: 'system' }, ['verified']],
  ['sslmode=disable', { PGSSLROOTCERT: 'system' }, ['plain']],
  ['gssencmode=disable&sslcertmode=allow&sslsni=1&requiressl=0', {}, ['unverified', 'plain']],
  ['gssencmode=prefer&require_auth=', { PGGSSENCMODE: 'require' }, ['unverified', 'plain']],
])('with "%s" and %j, tries %j', (query, environment, expected) => {
  const attempts = parseConnectionTargets(`postgres://a/d?${query}`, environment).map(
    ({ config: { ssl } }) => {
      if (ssl === false) return 'plain';
      return ssl.rejectUnauthorized === false ? 'unverified' : 'verified';
    },
  );
  expect(attempts).toEqual(expected);
});

it.each([
  ['a/d?sslmode=required', 'sslmode must be one of'],
  ['a/d?target_session_attrs=standby', 'needs a writable server'],
  ['a,b,c/d?port=1,2', '2 ports for 3 hosts'],
  ['a:x/d', 'a port must be a number'],
  ['a/d?sslrootcert=/no/such/file', 'the file of sslrootcert cannot be read'],
  ['a/d?channel_binding=required', 'channel_binding must be one of'],
  ['a/d?channel_binding=require&sslmode=disable', 'channel_binding=require needs TLS'],
  ['/d?channel_binding=require&host=/run/pg', 'channel_binding=require needs TLS'],
  ['a/d?ssl_min_protocol_version=1.3', 'ssl_min_protocol_version must be one of'],
  ['a/d?service=prod', 'cannot honour service'],
  ['a/d?dbname=other', 'cannot honour dbname'],
  ['a?dbname=other', 'cannot honour dbname'],
])('rejects %s', (rest, message) => {
  expect(() => parseConnectionTargets(`postgres://${rest}`, {})).toThrow(message);
});

it.each([
  ['require_auth', 'PGREQUIREAUTH', 'scram-sha-256'],
  ['gssencmode', 'PGGSSENCMODE', 'require'],
  ['requiressl', 'PGREQUIRESSL', '1'],
  ['requirepeer', 'PGREQUIREPEER', 'postgres'],
  ['sslcertmode', 'PGSSLCERTMODE', 'require'],
  ['sslcrldir', 'PGSSLCRLDIR', '/etc/crl'],
  ['sslsni', 'PGSSLSNI', '0'],
  ['hostaddr', 'PGHOSTADDR', '192.0.2.1'],
  ['min_protocol_version', 'PGMINPROTOCOLVERSION', '3.2'],
])('rejects %s and %s, which node-postgres would ignore', (name, variable, value) => {
  expect(() => parseConnectionTargets(`postgres://a/d?${name}=${value}`, {})).toThrow(
    `cannot honour ${name}; remove it`,
  );
  expect(() => parseConnectionTargets('postgres://a/d', { [variable]: value })).toThrow(
    `cannot honour ${variable}; remove it`,
  );
});

it.each(['a/d?dbname=d', 'a/d?dbname=', 'a/d%20e?dbname=d%20e'])(
  'accepts %s, which names one database',
  (rest) => {
    const [{ config }] = parseConnectionTargets(`postgres://${rest}`, {});
    expect(config.connectionString).toContain(`postgres://${rest.slice(1)}`);
  },
);

it('limits the versions of TLS', () => {
  const [{ config }] = parseConnectionTargets('postgres://a/d?ssl_min_protocol_version=tlsv1.2', {
    PGSSLMAXPROTOCOLVERSION: 'TLSv1.3',
  });
  expect(config.ssl).toMatchObject({ minVersion: 'TLSv1.2', maxVersion: 'TLSv1.3' });
});

it('sends no certificate with sslcertmode=disable', () => {
  const url = 'postgres://a/d?sslcert=package.json&sslkey=package.json&sslcertmode=';
  const tlsOf = (mode) => parseConnectionTargets(url + mode, {})[0].config.ssl;
  expect(tlsOf('allow')).toMatchObject({ cert: expect.any(String), key: expect.any(String) });
  expect(tlsOf('disable')).toMatchObject({ cert: undefined, key: undefined });
});
