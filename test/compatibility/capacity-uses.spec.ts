import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, toRewriteCommandId } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { cell, cluster, org } from '../../libs/state-machine/src/testing/control-plane.js';
import { readGoldenJson } from './released-files.js';

function record() {
  const log = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), {
    level: 7,
    isGathered: true,
  });
  for (const written of [org, cell, cluster]) log.kinds({ type: 'ApplyKind', written });
  const key = { org: 'acme', name: 'x' };
  const outcomes = [
    log.send('PutOrg', { org: 'acme', clusters: 1 }),
    ...['a', 'b'].map((name) => log.send('PutCell', { cell: name, slots: 5 })),
    log.send('PutCluster', { ...key, cell: 'a', brokers: 3 }),
    log.send('PutCluster', { ...key, name: 'y', brokers: 1 }),
    log.send('PatchCluster', { ...key, brokers: 6 }),
    log.send('PatchCluster', { ...key, movingTo: 'b' }),
    log.send('PatchCluster', { ...key, cell: 'b', movingTo: 'a', brokers: 4 }),
  ].map(({ outcome }) => outcome.rejection ?? outcome.events);
  return {
    uses: log.machine.kinds.registry.kind('cluster').declaration.uses,
    entries: log.entries.map(({ data }) => Buffer.from(data).toString('base64')),
    outcomes,
    digest: log.machine.digest(),
    rewriteCommandId: toRewriteCommandId('01234567-89ab-4def-8123-456789abcdef'),
  };
}

it('parses and decides capacity through a reference as level 7 does', async () => {
  const golden = await readGoldenJson('capacity-uses', 7, record);
  expect(record()).toEqual(golden);
  const replay = new StateMachineHarness(BUILT_IN_KINDS);
  for (const entry of golden.entries) replay.commit(Buffer.from(entry, 'base64'));
  expect(replay.machine.digest()).toBe(golden.digest);
});
