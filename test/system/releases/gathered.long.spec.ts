import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';
import { Cluster } from './cluster.js';

const { name, commit } = newestRelease;

describeWith(
  missingHistory(commit),
  `the client of release ${name} in a gathered namespace`,
  () => {
    let release;
    beforeAll(async () => void (release = await buildRelease(commit)), buildTimeoutMs);

    for (const [leaders, env] of [
      ['one leader', {}],
      ['leaders apart', { METAD_LEADERS: 'apart' }],
      ['a replication factor', { METAD_REPLICAS: '3' }],
    ]) {
      describe(`with ${leaders}`, () => {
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

        it('writes, reads and watches', async () => {
          const client = await cluster.connect(release);
          const node = 'node-a';
          const tenants = Array.from({ length: 12 }, (_, at) => `t${at}`);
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
  },
);
