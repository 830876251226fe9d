// @covers libs/contract/src/partitioning
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  releases,
} from '../../fixtures/releases.js';
import { Cluster } from './cluster.js';

// Released clients know no gathered namespace. They hash each key, and so call the wrong partition.

describeWith(missingHistory(releases[0].commit), 'the released clients', () => {
  const builds = new Map();
  beforeAll(async () => {
    for (const { name, commit } of releases) builds.set(name, await buildRelease(commit));
  }, releases.length * buildTimeoutMs);

  for (const [leaders, env] of [
    ['one leader', {}],
    ['leaders apart', { METAD_LEADERS: 'apart' }],
    ['a replication factor', { METAD_REPLICAS: '3' }],
  ]) {
    describeWith(null, `with ${leaders}`, () => {
      let cluster: Cluster;
      beforeAll(async () => {
        cluster = await Cluster.open(['n1', 'n2', 'n3', ...(env.METAD_REPLICAS ? ['n4'] : [])]);
        await cluster.start(currentBuild, {
          ...env,
          METAD_PARTITIONS: '6',
          METAD_GATHERED_NAMESPACES: '*',
        });
      });
      afterAll(() => cluster.close());

      it.each(releases.map(({ name }) => name))('of %s write, read and watch', async (name) => {
        const client = await cluster.connect(builds.get(name));
        const node = `node-${name}`;
        const tenants = Array.from({ length: 12 }, (_, at) => `${name}-${at}`);
        for (const tenantId of tenants) {
          const key = { tenantId, resourceId: 'db' };
          const { version } = await client.command('AssignResource', { ...key, node });
          expect((await client.query('GetResource', key)).item.version).toBe(version);
        }
        expect((await client.query('ListResources', { node })).items).toHaveLength(12);
        let count = 0;
        for await (const { event } of client.watch(
          { kind: 'resource', node },
          { from: 'snapshot' },
        )) {
          if (event === 'snapshot-end') break;
          count += Number(event === 'snapshot');
        }
        expect(count).toBe(12);
      });
    });
  }
});
