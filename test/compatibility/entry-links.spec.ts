import { beforeAll, expect, it } from '@jest/globals';
import { LEVEL_OF, loadKeyHashFunction } from '@metad/contract';
import { KINDS } from '../simulation/transactions/model.js';
import { SimulatedCluster } from '../simulation/transactions/simulated-cluster.js';
import { World } from '../simulation/transactions/world.js';
import { readGoldenJson } from './released-files.js';

beforeAll(loadKeyHashFunction);

// A sole writer receives these entries as JSON from replicas that may run another release.
it('links the entries of a transaction with a unique value as level 6 does', async () => {
  const world = new World(1);
  world.isActive = false;
  const cluster = new SimulatedCluster(world);
  const commands = ['ann', 'bob', 'cy', 'di'].map((name) => ({
    command: 'PutAccount',
    data: { name, tag: name, email: `${name}@example.org` },
  }));
  const commandId = '00000000-0000-4000-8000-000000000001';
  world.spawn(
    cluster
      .changeKind({ type: 'ApplyKind', written: KINDS.find(({ kind }) => kind === 'account')! })
      .then(() => cluster.send('Transaction', { commandId, data: { commands } })),
  );
  await world.advance(2_000);
  const links = cluster.partitions
    .flatMap(({ applied }) => applied)
    .flatMap(({ partition, index, link }) => (link ? { partition, index, link } : []));
  expect(links.length).toBeGreaterThan(2);
  expect(links).toEqual(await readGoldenJson('entry-links', LEVEL_OF.wholeReads, () => links));
});
