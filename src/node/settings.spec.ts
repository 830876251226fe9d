import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { resolveDatabaseUrl } from '@metad/projection';
import { ConfigurationError, readConfiguration } from '@metad/settings/configuration.js';
import { readAndCheckConfiguration } from '@metad/settings/checked-configuration.js';
import { formatConfiguration } from './config-print.js';
import { maskUrlsInText } from '@metad/settings/masked-url.js';
import { collectSecrets } from '@metad/settings/masking.js';
import { parseCommandLine } from '@metad/settings/command-line.js';
import { mergeSettingsFromAllSources } from '@metad/settings/sources.js';
import { configurationWarnings } from '@metad/settings/warnings.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-settings-'));
const fileOf = (name: string, text: string): string => {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
};
const faultsOf = (environment: NodeJS.ProcessEnv): string[] => {
  try {
    readAndCheckConfiguration(environment);
  } catch (error) {
    if (error instanceof ConfigurationError) {
      return error.faults.map(({ variable, reason }) => `${variable} ${reason}`);
    }
    throw error;
  }
  return [];
};
const least = { METAD_NODE: 'n1', NATS_URL: 'nats://127.0.0.1:4222' };

describe('settings', () => {
  it('are all validated at once: single values, conflicts, files and unknown names', () => {
    const faults = faultsOf({
      METAD_PARTITIONS: 'many',
      METAD_ELECTION_MS: '100',
      METAD_HTTP_HOST: '0.0.0.0',
      METAD_HTTP_PROT: '1',
      NATS_URL: 'nats://127.0.0.1',
      NATS_CREDS: '/nowhere/node.creds',
      NATS_TLS_CERT: folder,
    });
    expect(faults).toEqual([
      'METAD_NODE is required',
      'METAD_PARTITIONS must be a whole number',
      'METAD_ELECTION_MS must be at least three heartbeats (METAD_HEARTBEAT_MS is 100)',
      'NATS_TLS_CERT must be given together with NATS_TLS_KEY',
      expect.stringMatching(/^METAD_HTTP_HOST 0\.0\.0\.0 can be reached from other machines/),
      'METAD_HTTP_PROT is not a setting of metad; did you mean METAD_HTTP_PORT?',
      'NATS_CREDS /nowhere/node.creds does not exist',
      `NATS_TLS_CERT ${folder} is not a file`,
    ]);
  });

  it.each([
    ['a certificate that is none', { NATS_TLS_CA: fileOf('ca.pem', 'no certificate') }, []],
    [
      'half a certificate',
      { METAD_HTTP_TLS_CERT: fileOf('c.pem', 'x'), METAD_HTTP_TLS_KEY: fileOf('k.pem', 'y') },
      [expect.stringMatching(/^METAD_HTTP_TLS_CERT is not usable: /)],
    ],
    [
      'a tokens file with faults',
      { METAD_HTTP_TOKENS_FILE: fileOf('t.yaml', 'tokens: [{ name: a, role: king }]') },
      [expect.stringMatching(/tokens\.0\.role: /), expect.stringMatching(/tokens\.0\.sha256: /)],
    ],
    [
      'an authority without a certificate of its own',
      { METAD_HTTP_TLS_CA: fileOf('ca2.pem', '') },
      ['METAD_HTTP_TLS_CA needs METAD_HTTP_TLS_CERT and METAD_HTTP_TLS_KEY'],
    ],
    [
      'a group that may write nowhere',
      { METAD_HTTP_TOKENS_FILE: fileOf('g.yaml', 'groups: [{ group: billing, role: writer }]') },
      [expect.stringMatching(/groups\.0\.namespaces: is required for the writer role/)],
    ],
    [
      'a provider that anybody on the way can play',
      { METAD_OIDC_ISSUER: 'http://login.example.com', METAD_OIDC_CLIENT_ID: 'metad' },
      ['METAD_OIDC_ISSUER must be an https URL'],
    ],
    [
      'a provider by itself',
      { METAD_OIDC_ISSUER: 'https://login.example.com' },
      [
        'METAD_OIDC_ISSUER must be given together with METAD_OIDC_CLIENT_ID',
        expect.stringMatching(/^METAD_OIDC_ISSUER needs METAD_HTTP_TOKENS_FILE/),
      ],
    ],
  ])('names %s', (_what, environment, expected) => {
    expect(faultsOf({ ...least, ...environment })).toEqual(expected);
  });

  it('ignore the variables of other programs', () => {
    const others = {
      METAD_NODE_PROGRAM: 'x',
      METAD_SERVICE_HOST: '10.0.0.1',
      METAD_SERVICE_PORT_HTTP: '8080',
      METAD_PORT: 'tcp://10.0.0.1:8080',
      METAD_PORT_8080_TCP_ADDR: '10.0.0.1',
      METADATA: 'y',
    };
    expect(faultsOf({ ...least, ...others })).toEqual([]);
  });

  it('warn of a misspelt setting of the broker, but not of the variables of other programs', () => {
    const given = { NATS_CRED: 'a', NATS_PORT: '1', NATS_SERVER: 'b', DATABASE_USER: 'c' };
    expect(configurationWarnings({ ...least, ...given })).toEqual([
      { variable: 'NATS_CRED', reason: 'is not a setting of metad; did you mean NATS_CREDS?' },
    ]);
  });

  it('reject an unknown name only if it resembles a setting, and warn otherwise', () => {
    const foreign = { METAD_RUN_ID: '7', METAD_HOST: 'a', METAD_PORT: '1', METAD_BINARY: 'metad' };
    expect(faultsOf({ ...least, ...foreign })).toEqual([]);
    expect(configurationWarnings({ ...least, ...foreign })).toEqual(
      Object.keys(foreign)
        .sort()
        .map((variable) => ({ variable, reason: 'is not a setting of metad: it has no effect' })),
    );
    for (const [close, meant] of [
      ['METAD_NODES', 'METAD_NODE'],
      ['METAD_CLUSTR', 'METAD_CLUSTER'],
      ['METAD_SNAPSHOT_ENTRY', 'METAD_SNAPSHOT_ENTRIES'],
    ] as const) {
      const reason = `${close} is not a setting of metad; did you mean ${meant}?`;
      expect(faultsOf({ ...least, [close]: 'x' })).toEqual([reason]);
      expect(configurationWarnings({ ...least, [close]: 'x' })).toEqual([]);
    }
  });

  it('allow a non-loopback address with tokens or with a CA for client certificates', () => {
    const tokens = fileOf('ok.yaml', 'tokens: []');
    const open = { ...least, METAD_HTTP_HOST: '0.0.0.0' };
    expect(faultsOf({ ...open, METAD_HTTP_TOKENS_FILE: tokens })).toEqual([]);
    expect(
      faultsOf({ ...open, METAD_HTTP_TLS_CERT: tokens, METAD_HTTP_TLS_KEY: tokens })[0],
    ).toMatch(/^METAD_HTTP_HOST/);
  });
});

describe('the source of a setting', () => {
  const file = fileOf('metad.yaml', 'METAD_NODE: n7\nMETAD_PARTITIONS: 3\nNATS_URL: nats://f\n');

  it('is a flag, the environment, the file or the default, in that order of precedence', () => {
    const process = { METAD_CONFIG_FILE: file, NATS_URL: 'nats://e', METAD_CLUSTER: 'east' };
    const { environment, sources } = mergeSettingsFromAllSources(
      { METAD_CLUSTER: 'west' },
      process,
    );
    expect(environment).toMatchObject({ METAD_CLUSTER: 'west', NATS_URL: 'nats://e' });
    const of = ['METAD_CLUSTER', 'NATS_URL', 'METAD_PARTITIONS', 'METAD_LOG_LEVEL'] as const;
    expect(of.map((name) => sources.get(name))).toEqual(['flag', 'environment', 'file', 'default']);
  });

  it('is printed with secrets masked, as a table and as JSON', () => {
    const environment = {
      METAD_CONFIG_FILE: file,
      DATABASE_URL: 'postgres://metad:hunter22@db/metad?password=alsosecret',
      METAD_NODE_SECRET: 'sixteen characters,another secret here',
    };
    const table = formatConfiguration([], environment);
    expect(table.faults).toEqual([]);
    expect(table.out).toMatch(/^METAD_NODE +n7 +file$/m);
    expect(table.out).toMatch(/^METAD_DATA_DIR +\.\/data\/n7 +default$/m);
    expect(table.out).toMatch(/^METAD_NODE_SECRET +\*\*\* +environment$/m);
    expect(table.out).toMatch(
      /postgres:\/\/metad:\*\*\*@db\/metad\?password=\*\*\* +environment$/m,
    );
    const json = formatConfiguration(['--output=json', '--http-port', '0'], environment);
    const rows = JSON.parse(json.out) as unknown[];
    expect(rows).toContainEqual({ variable: 'METAD_HTTP_PORT', value: '0', source: 'flag' });
    expect(table.out + json.out).not.toMatch(/hunter22|alsosecret|sixteen|another/);
  });

  it.each([
    ['DATABASE_URL', `postgres://metad:it's,a@secret@db/m`, 'postgres://metad:***@db/m'],
    [
      'DATABASE_URL',
      `postgres://db:5432/m?password=it's@secret&sslmode=require`,
      'postgres://db:5432/m?password=***&sslmode=require',
    ],
    ['DATABASE_URL', 'postgres://u:a/b?c=d@db/m?user=a@b', 'postgres://u:***@db/m?user=a@b'],
    ['DATABASE_URL', 'postgres://[::1]/m?pass%77ord=a@b', 'postgres://[::1]/m?pass%77ord=***'],
    ['OTEL_EXPORTER_OTLP_ENDPOINT', 'https://t/?api-key=a&b', 'https://t/?api-key=***&***'],
    ['NATS_URL', 'user:secret@a:4222, tls://secret@b,c:1', 'user:***@a:4222, tls://***@b,c:1'],
    ['OTEL_EXPORTER_OTLP_ENDPOINT', 'https://user:secret@traces', 'https://user:***@traces'],
  ])('is printed without the password in %s=%s', (variable, given, value) => {
    const { out } = formatConfiguration(['--output=json'], { [variable]: given });
    expect(JSON.parse(out)).toContainEqual({ variable, value, source: 'environment' });
  });

  it('is printed from the file of --settings, which replaces the environment', () => {
    const secretFile = fileOf('service-secret', 'sixteen characters');
    const text = `NATS_URL="nats://u:hunter22@a"\nMETAD_NODE_SECRET_FILE=${secretFile}\n`;
    const flags = ['--settings', fileOf('n1.env', text), '--node', 'n1'];
    const { out, faults } = formatConfiguration(flags, { METAD_CLUSTER: 'shell' });
    expect(faults).toEqual([]);
    expect(out).toMatch(/^NATS_URL +nats:\/\/u:\*\*\*@a +environment$/m);
    expect(out).toMatch(/^METAD_NODE_SECRET +\*\*\* +environment$/m);
    expect(out).toMatch(/^METAD_NODE +n1 +flag$/m);
    expect(out).toMatch(/^METAD_CLUSTER +metad +default$/m);
  });

  it('reports the errors in the file of --settings', () => {
    const print = (text) => formatConfiguration([`--settings=${fileOf('n2.env', text)}`], least);
    expect(print('METAD_HTTP_PROT=1').faults.map(({ variable }) => variable)).toEqual([
      'METAD_NODE',
      'NATS_URL',
      'METAD_HTTP_PROT',
    ]);
    expect(() => print('METAD_NODE: n1')).toThrow('n2.env: line 1 must be');
  });

  it('may be a file for each secret, whose content is never shown', () => {
    const environment = {
      METAD_CONFIG_FILE: file,
      DATABASE_URL_FILE: fileOf('url', 'postgres://metad:hunter22@db/metad\n'),
    };
    const flags = ['--node-secret-file', fileOf('secret', 'sixteen characters,another\n')];
    const gathered = mergeSettingsFromAllSources(parseCommandLine(flags, {}).settings, environment);
    const { nodeSecrets, database } = readConfiguration(gathered.environment);
    expect(nodeSecrets).toEqual(['sixteen characters', 'another']);
    expect(database && resolveDatabaseUrl(database)).toBe('postgres://metad:hunter22@db/metad');
    expect(collectSecrets(gathered.environment)).toContain('sixteen characters');
    const { out, faults } = formatConfiguration(flags, environment);
    expect(faults).toEqual([]);
    expect(out).toMatch(/^METAD_NODE_SECRET +\*\*\* +flag$/m);
    expect(out).toMatch(/^DATABASE_URL +postgres:\/\/metad:\*\*\*@db\/metad +environment$/m);
    expect(out).not.toMatch(/hunter22|sixteen|another/);
  });

  it('names the key file without its keys, and only warns if the file cannot be used', () => {
    const key = Buffer.alloc(32, 'key').toString('base64');
    const print = (path) =>
      formatConfiguration(['--field-keys-file', path], { METAD_CONFIG_FILE: file });
    const good = print(fileOf('keys', `${key}\n`));
    expect(good.out).toMatch(/^METAD_FIELD_KEYS_FILE +\S+keys +flag$/m);
    expect(good).toMatchObject({ faults: [], warnings: [] });
    const damaged = print(fileOf('keys', key.slice(1)));
    const reason = expect.stringContaining('line 1');
    expect(damaged).toMatchObject({ faults: [], warnings: [{ reason }] });
    expect(JSON.stringify([good, damaged])).not.toContain(key.slice(1));
  });

  it('is either a variable or a readable file for a secret, but not both', () => {
    const environment = {
      METAD_NODE_SECRET: 'sixteen characters',
      METAD_NODE_SECRET_FILE: '/nowhere',
      DATABASE_URL_FILE: fileOf('empty', '\n'),
      NATS_URL_FILE: '/nowhere/nats',
    };
    const message = [
      /^NATS_URL_FILE: cannot be read: ENOENT.*; /,
      /DATABASE_URL_FILE: cannot be read: .*empty is empty; /,
      /METAD_NODE_SECRET_FILE: cannot be used together with METAD_NODE_SECRET$/,
    ];
    const all = new RegExp(message.map(({ source }) => source).join(''));
    expect(() => mergeSettingsFromAllSources({}, environment)).toThrow(all);
  });

  it('is the default if a variable is empty', () => {
    const environment = { METAD_NODE: 'n1', NATS_URL: 'nats://e', METAD_HTTP_PORT: '' };
    const { out, faults } = formatConfiguration(['--output', 'json'], environment);
    expect(JSON.parse(out)).toContainEqual({
      variable: 'METAD_HTTP_PORT',
      value: '8080',
      source: 'default',
    });
    expect(faults).toEqual([]);
  });

  it('is printed for an invalid configuration too, with the errors', () => {
    const { out, faults } = formatConfiguration([], { METAD_NODE: 'n1' });
    expect(out).toMatch(/^NATS_URL +\(missing\) +default$/m);
    expect(faults).toEqual([{ variable: 'NATS_URL', reason: 'is required' }]);
  });

  it.each([
    ['METAD_NODES: n1', 'is not a setting of metad; did you mean METAD_NODE?'],
    ['METAD_NODE: [n1]', 'must be a string or a number'],
    ['- a', 'must be a mapping'],
    ['a: &x 1\nb: *x', 'alias'],
  ])('rejects a file with %p', (text, reason) => {
    const environment = { METAD_CONFIG_FILE: fileOf('bad.yaml', text) };
    expect(() => mergeSettingsFromAllSources({}, environment)).toThrow(reason);
  });
});

describe('a secret', () => {
  it('is found in URLs of every form', () => {
    const environment = {
      NATS_URL: 'nats://user:pass%40word@a,nats://lonetoken@b',
      DATABASE_URL: 'postgres://u:longpassword@h/d',
      METAD_NODE_SECRET: 'first-secret-of-two,second-secret-of-two',
    };
    expect(collectSecrets(environment).sort()).toEqual([
      'first-secret-of-two',
      'lonetoken',
      'longpassword',
      'pass%40word',
      'pass@word',
      'second-secret-of-two',
    ]);
    expect(maskUrlsInText(environment.NATS_URL)).toBe('nats://user:***@a,nats://***@b');
  });

  it('is masked in a log line, which stays JSON and keeps its stack', () => {
    const stack = 'at file:///app/node_modules/.pnpm/@nestjs+core@11/index.js:1:2';
    const line = JSON.stringify({ msg: 'to "https://u:p@a?api-key=k" failed', stack });
    expect(JSON.parse(maskUrlsInText(line))).toEqual({
      msg: 'to "https://u:***@a?api-key=***" failed',
      stack,
    });
  });
});

it.each([
  ['sslmode=require', {}, 1],
  ['sslmode=prefer', {}, 1],
  ['', { PGSSLMODE: 'require' }, 1],
  [`sslmode=verify-ca&sslrootcert=${process.cwd()}/package.json`, {}, 1],
  ['sslmode=verify-full', { PGSSLMODE: 'require' }, 0],
  ['sslmode=require&sslrootcert=system', {}, 0],
  ['sslmode=require&uselibpqcompat=true', {}, 0],
  ['sslmode=no-verify', {}, 0],
  ['sslmode=unknown', {}, 0],
  ['', {}, 0],
])('the database parameters "%s" with %j give %d warnings', (query, environment, count) => {
  const warnings = configurationWarnings({
    ...environment,
    DATABASE_URL: `postgres://a,b/d?${query}`,
  });
  expect(warnings.filter(({ reason }) => reason.includes('verify-full'))).toHaveLength(count);
});
