import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { parseConnectionTargets } from '../../../libs/projection/src/postgres/connection-url.js';
import { SetupRevisionTracker } from '../../../src/admin/setup-revision-tracker.js';
import { hashToken, parseTokensFile } from '@metad/settings/tokens-file.js';
import { runInit } from '@metad/setup/init.js';
import { runSetup } from '@metad/setup/setup-command.js';
import { readConfiguration } from '@metad/settings/configuration.js';
import { mergeSettingsFromAllSources } from '@metad/settings/sources.js';
import { readKeyFile } from '@metad/settings/field-key-file.js';
import { manifestsIn, oneOf } from '../../deploy/kubernetes-shapes.js';
import { LocalPods, readSecrets } from '../../deploy/local-pods.js';
import { writeServiceCertificate } from '../../deploy/service-certificate.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingProgram } from '../../fixtures/needs.js';

// Renders the chart with the files of `metad init --kubernetes`. deployments.long.spec.ts runs the result.

const chart = join(import.meta.dirname, '../../../deploy/helm/metad');
const root = mkdtempSync(join(tmpdir(), 'metad-init-chart-'));
const read = (path: string) => readFileSync(path, 'utf8');
const CA = { ca: join(root, 'ca.crt') };
const HTTPS = { 'https-cert': join(root, 'tls.crt'), 'https-key': join(root, 'tls.key') };

function init(flags: object) {
  const folder = mkdtempSync(join(root, 'setup-'));
  const servers = { broker: 'tls://nats-1:4222', database: 'postgres://db-1/metad' };
  const all = { nodes: '5', namespace: 'prod', backup: '/backup/prod', ...servers, ...flags };
  const args = Object.entries(all).map(([name, value]) => `--${name}=${value}`);
  return { folder, ...runInit([folder, '--kubernetes', ...args]) };
}

function install(flags: object) {
  const { folder, warnings } = init(flags);
  return { ...render(folder), warnings };
}

function render(folder: string, ...flags: string[]) {
  const values = join(folder, 'kubernetes/values.yaml');
  const args = ['template', 'metad', chart, '--values', values, ...flags];
  const manifests = manifestsIn(execFileSync('helm', args, { encoding: 'utf8', stdio: 'pipe' }));
  const pods = new LocalPods(
    folder,
    manifests,
    readSecrets(join(folder, 'kubernetes/secrets.yaml')),
  );
  return { pods, monitor: oneOf(manifests, 'ServiceMonitor').spec.endpoints[0] };
}

afterAll(() => rmSync(root, { recursive: true }));

describeWith(missingProgram('helm'), 'metad init --kubernetes', () => {
  beforeAll(() => writeServiceCertificate(root));

  it.each([
    ['a private authority and HTTPS', { ...CA, ...HTTPS }],
    ['only a private authority', CA],
    ['only HTTPS', HTTPS],
    ['neither', {}],
  ])('gives the nodes, the jobs and the monitor what they need with %s', (_, flags) => {
    const { pods, monitor, warnings } = install(flags);
    const [nodes, jobs] = [pods.nodes(), pods.jobs().map(({ env }) => env)];
    const [ca, isHttps] = ['ca' in flags ? read(CA.ca) : undefined, 'https-cert' in flags];
    // The certificate is self-signed, so clients trust it only with `--ca`.
    expect([nodes.length, jobs.length, warnings.length]).toEqual([5, 3, isHttps && ca ? 0 : 1]);
    for (const env of [...nodes, ...jobs]) {
      expect([read(env.NATS_NKEY), env.NATS_CREDS]).toEqual([
        expect.stringMatching(/^SU/),
        undefined,
      ]);
      expect(env.NATS_TLS_CA && read(env.NATS_TLS_CA)).toBe(ca);
    }
    const { environment } = mergeSettingsFromAllSources({}, nodes[4]);
    const { members, gatheredNamespaces, fieldKeysFile, http } = readConfiguration(environment);
    expect([members, gatheredNamespaces]).toEqual([nodes.map((env) => env.METAD_NODE), '*']);
    expect(readKeyFile(fieldKeysFile)).toHaveLength(1);
    expect(http.tls !== null && existsSync(http.tls.key)).toBe(isHttps);
    expect(parseConnectionTargets(environment.DATABASE_URL, {})[0].config.ssl.ca).toBe(ca);

    const hash = hashToken(pods.secretValue(monitor.authorization.credentials));
    const { entries } = parseTokensFile(read(http.tokensFile));
    expect(entries.filter((entry) => entry.hash.equals(hash))).toMatchObject([{ role: 'reader' }]);
    const trusted = monitor.tlsConfig?.ca?.secret;
    expect(trusted && pods.secretValue(trusted)).toBe(isHttps ? ca : undefined);
  });

  it('does not require TLS of a broker without it, and keeps the place of the backup as text', () => {
    const backup = `s3://backups/{{.Values}}#"it's",\\é`;
    const { pods } = install({ ...CA, ...HTTPS, broker: 'nats://nats-1', backup });
    const [[node], [{ env: job }]] = [pods.nodes(), pods.jobs()];
    expect([node.NATS_TLS_CA, job.NATS_TLS_CA, job.METAD_BACKUP]).toEqual([
      undefined,
      undefined,
      backup,
    ]);
  });

  it.each([
    [true, { used: { number: 2 }, needs: null }],
    [false, { used: { number: 1 }, needs: 'restart' }],
  ])('lets a pod report its revision if asFiles is %s', async (asFiles, afterRotation) => {
    const { folder } = init(HTTPS);
    const mount = () => render(folder, `--set=secrets.asFiles=${asFiles}`).pods.nodes()[0];
    const configuration = readConfiguration(mergeSettingsFromAllSources({}, mount()).environment);
    const tracker = new SetupRevisionTracker(configuration, { async *status() {} });
    try {
      expect(tracker.compare()).toMatchObject({ used: { number: 1 }, needs: null, differing: [] });
      runSetup(['rotate', 'node-secret', 'field-key', 'admin-token', '--folder', folder]);
      // The kubelet updates each Secret at another time.
      const keys = read(configuration.fieldKeysFile);
      mount();
      writeFileSync(configuration.fieldKeysFile, keys);
      expect(tracker.compare()).toMatchObject({ used: { number: 1 }, differing: ['field-keys'] });
      mount();
      await eventually('the pod has loaded its files', () => {
        expect(tracker.compare()).toMatchObject({ installed: { number: 2 }, ...afterRotation });
        return true;
      });
    } finally {
      tracker.onModuleDestroy();
    }
  });

  it('keeps the secrets in a private file', () => {
    const { folder, text } = init(HTTPS);
    const file = join(folder, 'kubernetes/secrets.yaml');
    expect(statSync(file).mode & 0o777).toBe(0o600);
    const visible = text + read(join(folder, 'kubernetes/values.yaml'));
    for (const value of Object.values(readSecrets(file)).flatMap(Object.values))
      expect(visible).not.toContain(value.trim());
  });

  it.each([
    [{ backup: '/mnt/backups' }, /such as \/backup\/prod/],
    [{ backup: '/backup/../tmp' }, /such as \/backup\/prod/],
    [{ backup: '/backup/$(HOME)' }, /dollar sign/],
    [{ nodes: 'a,b,c' }, /--nodes must be a number/],
    [{ root: '/srv' }, /--root/],
  ])('rejects %j and writes nothing', (flags, message) => {
    const { isDone, text, folder } = init(flags);
    expect([isDone, text, readdirSync(folder)]).toEqual([
      false,
      expect.stringMatching(message),
      [],
    ]);
  });
});
