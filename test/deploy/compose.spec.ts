import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { composeFile } from './compose-file.js';
import { requiredPermissionOf, hasPermission } from '../../src/http/access/route-access.js';
import { parseTokensFile } from '@metad/settings/tokens-file.js';
import { environmentSchema, readConfiguration } from '@metad/settings/configuration.js';
import { readKeyFile } from '@metad/settings/field-key-file.js';
import { NODE_PROCESS_ENVIRONMENT } from '../../tools/dev-cluster/launcher/node-process.js';

// Static checks of the deployment files: every setting must exist and be valid, and every reference
// must resolve.

const root = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const known = new Set(Object.keys(environmentSchema.shape));

describe('docker-compose.yml', () => {
  const { services, volumes } = composeFile();
  const nodes = Object.entries(services).filter(([, { environment }]) => environment?.METAD_NODE);

  it('runs three nodes with valid settings, each with its own name, data and port', () => {
    const settings = nodes.map(([name, { environment = {} }]) => {
      expect(Object.keys(environment).filter((key) => !known.has(key))).toEqual([]);
      expect(environment['METAD_NODE']).toBe(name);
      return readConfiguration({ ...environment });
    });
    expect(settings.map(({ node }) => node)).toEqual(['n1', 'n2', 'n3']);
    for (const { members } of settings) expect(members).toEqual(['n1', 'n2', 'n3']);
    for (const own of ['volumes', 'ports'] as const) {
      expect(new Set(nodes.map(([, each]) => each[own]?.[0])).size).toBe(3);
    }
    for (const { http } of settings) expect(http.tokensFile).toBe('/etc/metad/tokens.yml');
  });

  it('gives every node a usable key file for secret fields', () => {
    for (const [, { environment = {}, volumes: mounts = [] }] of nodes) {
      const { fieldKeysFile } = readConfiguration({ ...environment });
      const [source] = mounts
        .map((mount) => mount.split(':'))
        .find(([, to]) => to === fieldKeysFile);
      expect(readKeyFile(join(root, source))).toHaveLength(1);
    }
  });

  it('builds no image tag twice', () => {
    const tags = Object.entries(services)
      .filter(([, { build }]) => build !== undefined)
      .map(([name, { image }]) => image ?? name);
    expect(new Set(tags).size).toBe(nodes.length);
  });

  it('mounts the configured data directory on a declared volume', () => {
    for (const [, { environment, volumes: mounts = [], read_only: isReadOnly }] of nodes) {
      const [volume = '', path] = (mounts[0] ?? '').split(':');
      expect(path).toBe(environment?.['METAD_DATA_DIR']);
      expect(volumes).toHaveProperty(volume);
      expect(isReadOnly).toBe(true);
    }
  });

  it('refers only to services that it defines, and publishes ports only on loopback', () => {
    for (const { environment, depends_on: needs = {}, ports = [] } of Object.values(services)) {
      for (const name of Object.keys(needs)) expect(services).toHaveProperty(name);
      for (const port of ports) expect(port).toMatch(/^127\.0\.0\.1:/);
      for (const key of ['NATS_URL', 'DATABASE_URL'] as const) {
        const url = environment?.[key];
        for (const one of url?.split(',') ?? []) {
          expect(services).toHaveProperty(new URL(one).hostname);
        }
      }
    }
  });
});

describe('the mounts in docker-compose.yml', () => {
  const { services, volumes } = composeFile();
  const mounts = Object.values(services).flatMap((each) => each.volumes ?? []);

  it('refer to existing repository files or declared volumes', () => {
    for (const mount of mounts) {
      const [source = ''] = mount.split(':');
      if (!source.startsWith('./')) expect(volumes).toHaveProperty(source);
      else expect([source, existsSync(join(root, source))]).toEqual([source, true]);
    }
  });

  it('provide the files that the brokers, Prometheus and Grafana are configured to read', () => {
    const mounted = new Set(mounts.map((mount) => mount.split(':')[1]));
    for (const { command: [flag, path] = [], image } of Object.values(services)) {
      if (image?.startsWith('nats:') !== true) continue;
      expect([flag, mounted.has(path)]).toEqual(['--config', true]);
    }
    const prometheus = parse(read('deploy/prometheus/prometheus.yml')) as {
      rule_files: string[];
      scrape_configs: {
        authorization: { credentials_file: string };
        static_configs: { targets: string[] }[];
      }[];
    };
    const [job] = prometheus.scrape_configs;
    const files = [...prometheus.rule_files, job?.authorization.credentials_file];
    expect(files.filter((path) => !mounted.has(path))).toEqual([]);
    const targets = job?.static_configs.flatMap((one) => one.targets) ?? [];
    expect(targets).toEqual(['n1:9080', 'n2:9080', 'n3:9080']);
    const provider = parse(read('deploy/grafana/provisioning/dashboards/metad.yml')) as {
      providers: { options: { path: string } }[];
    };
    expect(mounted).toContain(provider.providers[0]?.options.path);
    const source = parse(read('deploy/grafana/provisioning/datasources/prometheus.yml')) as {
      datasources: { url: string }[];
    };
    expect(services).toHaveProperty(new URL(source.datasources[0]?.url ?? '').hostname);
  });

  it('give Prometheus a token that can read only the metrics', () => {
    const { entries, faults } = parseTokensFile(read('deploy/compose/tokens.yml'));
    expect(faults).toEqual([]);
    const hash = createHash('sha256').update(read('deploy/compose/prometheus-token')).digest();
    const owner = entries.find((entry) => entry.hash.equals(hash));
    if (!owner) throw new Error('the token of Prometheus is not among the tokens');
    const need = (path: string) => requiredPermissionOf('GET', path, () => true);
    expect(hasPermission([owner], need('/metrics'))).toBe(true);
    expect(hasPermission([owner], { kind: 'read', namespace: 'prod' })).toBe(false);
    expect(hasPermission([owner], { kind: 'operate' })).toBe(false);
  });
});

describe('Dockerfile', () => {
  const text = read('Dockerfile');

  it('copies only existing paths, uses known settings, and runs as an unprivileged user', () => {
    const copied = [...text.matchAll(/^COPY (?!--from)(.+) \S+$/gm)].flatMap(([, files = '']) =>
      files.split(' '),
    );
    expect(copied.length).toBeGreaterThan(5);
    expect(copied.filter((path) => !existsSync(join(root, path)))).toEqual([]);
    expect(text).toMatch(/^USER 1000$/m);
    const settings = [...text.matchAll(/\b(METAD_\w+)=/g)].map(([, name = '']) => name);
    expect(settings.filter((name) => !known.has(name))).toEqual([]);
  });
});

it.each([
  ['Dockerfile', 'ENV '],
  ['deploy/systemd/metad@.service', 'Environment='],
])('%s repeats the default environment of a node process', (file, prefix) => {
  const lines = Object.entries(NODE_PROCESS_ENVIRONMENT).map((pair) => prefix + pair.join('='));
  expect(read(file).split('\n')).toEqual(expect.arrayContaining(lines));
});

describe('deploy/systemd', () => {
  it('has an example environment file with only known, valid settings', () => {
    const environment = parseEnv(read('deploy/systemd/n1.env'));
    expect(Object.keys(environment).filter((key) => !known.has(key))).toEqual([]);
    expect(readConfiguration({ METAD_NODE: 'n1', ...environment }).node).toBe('n1');
  });

  it('sets only known variables in the unit file', () => {
    const [, line = ''] = /^Environment=(.+)$/m.exec(read('deploy/systemd/metad@.service')) ?? [];
    const names = line.split(' ').map((pair) => pair.split('=')[0] ?? '');
    expect(names.length).toBeGreaterThan(0);
    expect(names.filter((name) => !known.has(name))).toEqual([]);
  });
});
