import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';

const { name, commit } = newestRelease;

describeWith(missingHistory(commit), 'a cursor of the history', () => {
  let cluster, release;
  beforeAll(async () => {
    release = await buildRelease(commit);
    cluster = await TestCluster.start({ database: true, program: release.node });
  }, buildTimeoutMs);
  afterAll(() => cluster?.close());

  it(`passes from release ${name} to the current build and back`, async () => {
    for (const cell of ['a', 'b', 'c'])
      await cluster.client.command('PlaceTenant', { tenantId: 'acme', cell });
    const params = { kind: 'tenant', id: 'acme' };
    const page = (cursor?) => cluster.client.query('GetHistory', params, { limit: 1, cursor });
    const pages = [await page()];
    for (const { node: program } of [currentBuild, release]) {
      await cluster.stop('n1');
      await cluster.launch('n1', { program }).ready();
      await cluster.settled();
      pages.push(await page(pages.at(-1).cursor));
    }
    expect(pages.map(({ items }) => items[0].record.data.cell)).toEqual(['a', 'b', 'c']);
  });
});
