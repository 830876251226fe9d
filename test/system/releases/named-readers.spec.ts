// @covers src/watch/readers
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  releases,
} from '../../fixtures/releases.js';

const { commit } = releases.find(({ name }) => name === '0.7');

describeWith(missingHistory(commit), 'a named cache', () => {
  const warnings = [];
  let cluster, client;
  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 3, program: (await buildRelease(commit)).node });
    client = await MetadClient.over(cluster.nats, {
      namespace: 'prod',
      subjectPrefix: cluster.broker.prefix,
      onWarning: ({ code }) => warnings.push(code),
    });
  }, buildTimeoutMs);
  afterAll(async () => {
    await client?.close();
    await cluster?.close();
  });

  it('works unnamed during an upgrade from release 0.7, and registers after the raise', async () => {
    const caches = [3_000, undefined].map((maxStaleMs) =>
      client.cache('tenant', { reader: 'billing', maxStaleMs }),
    );
    const wait = () => client.waitForReaders('tenant', { assumeBoundMs: 3_000 });
    for (const node of cluster.nodes) {
      await cluster.client.command('PlaceTenant', { tenantId: node, cell: 'eu' });
      await eventually('the caches follow', () =>
        caches.every((cache) => cache.standing().ready && cache.get(node)),
      );
      await expect(wait()).rejects.toMatchObject({ details: { rule: 'feature-level' } });
      await cluster.stop(node);
      await cluster.launch(node, { program: currentBuild.node }).ready();
      await cluster.settled();
    }
    expect(warnings).toEqual(['READER_NOT_REGISTERED']);
    const raise = () => cluster.metactl(['cluster', 'level', '--raise', '--no-backup']);
    await eventually('the level is raised', async () => (await raise()).code === 0);
    await eventually('both caches answer', async () => (await wait()).covered[0].answered === 2);
  });
});
