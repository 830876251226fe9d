import { afterEach, beforeAll, expect } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
  type Build,
  type Release,
} from '../../../fixtures/releases.js';
import { Cluster, members } from '../cluster.js';

const missingServers = missingNatsServer() ?? missingPostgres();

/** A cluster that a release below the lowest served feature level has founded. */
export class ReleasedCluster {
  build: Build;
  cluster: Cluster;
  /** The acknowledged tenants. */
  private tenants: string[] = [];

  constructor(readonly release: Release) {}

  /** Starts the release on empty directories, in place of any earlier cluster. */
  async found(names = members, env: NodeJS.ProcessEnv = {}): Promise<Cluster> {
    await this.close();
    this.cluster = await Cluster.open(names);
    await this.cluster.start(this.build, env);
    await this.write(this.build);
    return this.cluster;
  }

  /** Places enough new tenants to reach every partition, with the client of a build. */
  async write(build = currentBuild): Promise<void> {
    const client = await this.cluster.connect(build);
    const added = Array.from({ length: 12 }, (_, at) => `t${this.tenants.length + at}`);
    for (const tenantId of added) await client.command('PlaceTenant', { tenantId, cell: 'eu-1' });
    this.tenants.push(...added);
    await client.close();
  }

  /** Starts stopped nodes with the current build, and checks that each is ready only after the raise. */
  async upgrade(...names: string[]): Promise<void> {
    const { cluster } = this;
    await Promise.all(
      names.map(async (name) => {
        await cluster.nodes.launch(name).ready();
        expect(await cluster.levelOn(name)).toBe(newestRelease.featureLevel);
      }),
    );
  }

  /** Checks that look-ups and lists have every acknowledged tenant. */
  async expectTenants(): Promise<void> {
    const { client } = this.cluster.nodes;
    for (const tenantId of this.tenants)
      expect((await client.query('GetTenant', { tenantId })).item.data.cell).toBe('eu-1');
    const { items } = await client.query('ListTenants', { cell: 'eu-1' });
    expect(items.map(({ id }) => id).sort()).toEqual([...this.tenants].sort());
  }

  /** Checks that the cluster accepts writes, has lost none, and has equal replicas and tables. */
  async expectSound(): Promise<void> {
    const { cluster } = this;
    await this.write();
    await this.expectTenants();
    await cluster.nodes.settled();
    for (const line of ['check digest', 'check health'])
      await eventually(`${line} passes`, () => cluster.metactl(currentBuild, line));
    await cluster.metactl(currentBuild, 'projection verify tenant --node n1');
  }

  /** Returns the records in the log of a stopped node. */
  async dumpLog(node: string, ...flags: string[]): Promise<any[]> {
    const { code, out } = await this.cluster.run(currentBuild.metactl, [
      'log',
      'dump',
      node,
      ...flags,
    ]);
    expect(code).toBe(0);
    return out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  }

  /** Returns the entries of a partition in the log of a stopped node. */
  async readLog(node: string, partition: number): Promise<any[]> {
    const records = await this.dumpLog(node, '--partition', String(partition));
    const entries = records.flatMap((record) => record.entries ?? []);
    return [...new Map(entries.map((entry) => [entry.index, entry])).values()];
  }

  async close(): Promise<void> {
    await this.cluster?.close();
    this.cluster = undefined;
    this.tenants = [];
  }
}

/** Declares tests for each of the releases. Every test founds its own cluster. */
export function describeRaise(
  releases: readonly Release[],
  declareTests: (old: ReleasedCluster) => void,
): void {
  for (const release of releases) {
    const missing = missingHistory(release.commit) ?? missingServers;
    describeWith(missing, `a cluster of release ${release.name}`, () => {
      const old = new ReleasedCluster(release);
      beforeAll(async () => void (old.build = await buildRelease(release.commit)), buildTimeoutMs);
      afterEach(() => old.close());
      declareTests(old);
    });
  }
}
