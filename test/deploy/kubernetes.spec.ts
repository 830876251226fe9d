import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { environmentSchema, readConfiguration } from '@metad/settings/configuration.js';
import { requiredPermissionOf } from '../../src/http/access/route-access.js';
import { manifestsIn, oneOf, type Manifest } from './kubernetes-shapes.js';

// What the manifests say of metad must be true.

const text = readFileSync(join(import.meta.dirname, '../../deploy/kubernetes/metad.yaml'), 'utf8');

const manifests = manifestsIn(text);
const the = <K extends Manifest['kind']>(kind: K) => oneOf(manifests, kind);

const { spec: set } = the('StatefulSet');
const { spec: pod } = set.template;
const [node] = pod.containers;
if (!node) throw new Error('no container');

describe('deploy/kubernetes', () => {
  it('configures every pod validly, under its own name', () => {
    const { data } = the('ConfigMap');
    const given = [...Object.keys(data), ...node.env.map(({ name }) => name)];
    expect(given.filter((name) => !(name in environmentSchema.shape))).toEqual([]);
    for (let ordinal = 0; ordinal < set.replicas; ordinal += 1) {
      const name = `metad-${ordinal}`;
      const secrets = {
        METAD_NODE_SECRET: 'from-the-secret-32-bytes-or-more',
        DATABASE_URL: 'postgres://metad@db/metad',
      };
      const settings = readConfiguration({ ...data, ...secrets, METAD_NODE: name });
      expect(settings.members).toContain(name);
      expect(settings.members).toHaveLength(set.replicas);
      const ports = node.ports.map(({ containerPort }) => containerPort);
      expect([settings.http.port, settings.http.probePort]).toEqual(ports);
    }
  });

  it('mounts what the settings name, and leaves the rest of the disk alone', () => {
    const { data } = the('ConfigMap');
    const mounts = new Map(node.volumeMounts.map((mount) => [mount.mountPath, mount.name]));
    const claims = set.volumeClaimTemplates.map((claim) => claim.metadata.name);
    expect(claims).toEqual([mounts.get(data['METAD_DATA_DIR'] ?? '')]);
    const files = node.volumeMounts.flatMap(({ name, mountPath }) => {
      const mounted = pod.volumes.find((each) => each.name === name);
      if (mounted === undefined || !('secret' in mounted)) return [];
      return (mounted.secret.items ?? []).map(({ path }) => `${mountPath}/${path}`);
    });
    const named = Object.values(data).filter((value) => value.startsWith('/etc/'));
    expect(files.sort()).toEqual(named.sort());
    const declared = [...claims, ...pod.volumes.map(({ name }) => name)];
    expect(declared.sort()).toEqual([...mounts.values()].sort());
  });

  it('probes what needs no token, and liveness apart from readiness', () => {
    const paths = [node.startupProbe, node.livenessProbe, node.readinessProbe].map(
      ({ httpGet }) => httpGet.path,
    );
    expect(paths).toEqual(['/startupz', '/livez', '/readyz']);
    for (const path of paths)
      expect(requiredPermissionOf('GET', path, () => false).kind).toBe('nothing');
  });

  it('keeps a majority: on machines apart, one disruption at a time, and time to drain', () => {
    const [rule] = pod.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution;
    expect(rule?.topologyKey).toBe('kubernetes.io/hostname');
    const { spec: budget } = the('PodDisruptionBudget');
    expect(budget.maxUnavailable).toBeLessThanOrEqual(Math.floor((set.replicas - 1) / 2));
    expect(pod.terminationGracePeriodSeconds).toBeGreaterThanOrEqual(30);
    const { labels: own } = set.template.metadata;
    const { podSelector } = the('NetworkPolicy').spec;
    const selectors = [budget.selector, podSelector, set.selector, rule?.labelSelector].map(
      (each) => each?.matchLabels,
    );
    const services = manifests.flatMap((each) => (each.kind === 'Service' ? [each] : []));
    for (const chosen of [...selectors, ...services.map(({ spec }) => spec.selector)]) {
      expect(own).toMatchObject(chosen ?? { none: '' });
    }
    expect(services.find(({ spec }) => spec.clusterIP === 'None')?.metadata.name).toBe(
      set.serviceName,
    );
  });

  it('asks in its page for every key of the secret', () => {
    const page = readFileSync(
      join(import.meta.dirname, '../../deploy/kubernetes/README.md'),
      'utf8',
    );
    const keys = [
      ...node.env.flatMap(({ valueFrom }) =>
        'secretKeyRef' in valueFrom ? [valueFrom.secretKeyRef.key] : [],
      ),
      ...pod.volumes.flatMap((each) =>
        'secret' in each ? (each.secret.items ?? []).map(({ key }) => key) : [],
      ),
    ];
    expect(keys).toHaveLength(7);
    for (const key of keys) expect(page).toMatch(new RegExp(`--from-(literal|file)=${key}\\b`));
  });
});
