import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { TestSetup } from '../../../test/fixtures/cli/setup-folder.js';

let folder: TestSetup;
beforeEach(() => void (folder = new TestSetup()));
afterEach(() => folder.close());

const edit = (field, value) =>
  folder.replace('setup/setup.yaml', new RegExp(`^${field}: .*`, 'm'), `${field}: ${value}`);

describe.each([
  ['systemd', {}],
  ['Kubernetes', { kubernetes: true, nodes: '3' } as const],
])('an edit of setup.yaml for %s', (_, flags) => {
  beforeEach(() => folder.init(flags));

  it.each([
    ['METAD_LOG_LEVEL: loud', 'METAD_LOG_LEVEL: Invalid option'],
    ['METAD_AUDIT_FEED: true', 'METAD_AUDIT_FEED: must be on or off'],
    ['METAD_ELECTON_MS: 2000', 'did you mean METAD_ELECTION_MS?'],
    ['METAD_HEARTBEAT_MS: 900', 'must be at least three heartbeats'],
    ['METAD_PROBE_PORT: 8080', 'must differ from METAD_HTTP_PORT'],
    ['NATS_CREDS: /etc/own.creds', 'cannot be used together with NATS_NKEY'],
    ['DATABASE_URL: "postgres://u:hunter2@db"', /^(?!.*hunter2).*together with DATABASE_URL/],
    ['METAD_OIDC_ISSUER: "https://id.example.org"', 'together with METAD_OIDC_CLIENT_ID'],
  ])('is refused with the setting %s', (setting, message) => {
    edit('settings', `{ ${setting} }`);
    expect(() => folder.run('update')).toThrow(message);
  });

  it('is refused with a token that the node would reject', () => {
    edit('access', `{ tokens: [{ name: ci, role: writer, sha256: ${'a'.repeat(64)} }] }`);
    expect(() => folder.run('update')).toThrow('namespaces: is required for the writer role');
  });

  it('gets a warning for a variable without effect, and once for a file that the set-up lacks', () => {
    const usual = folder.run('update').warnings;
    const listWarnings = () => folder.run('update').warnings.filter((one) => !usual.includes(one));
    edit('settings', '{ METAD_OUR_TOOL: a, METAD_BUCKET_NATS_CREDS: /etc/own.creds }');
    const noEffect = 'METAD_OUR_TOOL: is not a setting of metad: it has no effect';
    expect(listWarnings()).toEqual([noEffect, expect.stringContaining('names /etc/own.creds')]);
    expect(listWarnings()).toEqual([noEffect]);
  });

  it('gets only a warning if a file on the machine may complete the settings', () => {
    edit('settings', '{ METAD_CONFIG_FILE: /etc/own.yaml, METAD_OIDC_CLIENT_ID: metad }');
    expect(folder.run('update').warnings.join()).toContain('unless METAD_CONFIG_FILE corrects it');
  });
});

it("judges one node's own settings, also in its file", () => {
  folder.init();
  folder.append('setup/nodes/n2/metad/n2.env', 'NATS_URL=\n');
  expect(() => folder.run('update')).toThrow(/n2 would not start .*NATS_URL: is required/);
});

it("judges the settings among the chart's values", () => {
  folder.init({ kubernetes: true, nodes: '3' });
  edit('chartValues', '{ settings: { METAD_STOP_DELAY: 5m } }');
  expect(() => folder.run('update')).toThrow(/a pod would not start .*METAD_STOP_DELAY/);
});

it('keeps the digits of a setting, also when it rewrites setup.yaml', () => {
  folder.init();
  edit('settings', '{ METAD_ZONE: 01, METAD_HTTP_HOSTS: ~ }');
  edit('jobSettings', '');
  folder.replace('setup/setup.yaml', /^( +)jobSettings: .*/m, '$1jobSettings: { ACCOUNT: 1.10 }');
  for (const line of ['update', 'add-node n4=d.example.org', 'update']) {
    folder.run(line);
    expect(folder.readSettings('setup/nodes/n1/metad/n1.env').METAD_ZONE).toBe('01');
    expect(folder.readSettings('setup/nodes/n1/metad/jobs.conf').ACCOUNT).toBe('1.10');
  }
});

it('writes the off value of a feature that is off or whose variable is removed', () => {
  folder.init({ kubernetes: true, nodes: '3', 'strict-broker-host': 'off' });
  edit('settings', '{ METAD_FOUNDING_GUARD: null }');
  edit('chartValues', '{ settings: { METAD_BACKUP_MAX_AGE: null } }');
  folder.run('update');
  const lenient = { NATS_TLS_STRICT_HOST: 'off' };
  expect(parse(folder.read('setup/kubernetes/values.yaml'), { version: '1.1' })).toMatchObject({
    settings: { ...lenient, METAD_FOUNDING_GUARD: 'off', METAD_BACKUP_MAX_AGE: 'none' },
    backup: { settings: lenient },
  });
});
