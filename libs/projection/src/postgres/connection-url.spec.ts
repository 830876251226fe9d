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
])('rejects %s', (rest, message) => {
  expect(() => parseConnectionTargets(`postgres://${rest}`, {})).toThrow(message);
});
