import { beforeAll, expect, it } from '@jest/globals';
import { loadKeyHashFunction, PartitionMap } from '@metad/contract';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const cell = { kind: 'cell', about: 'A target', key: ['name'], fields: {} };
const site = {
  kind: 'site',
  about: 'A referrer with a unique value',
  key: ['name'],
  fields: { cell: { type: 'id' }, host: { type: 'text' } },
  references: [{ kind: 'cell', by: ['cell'] }],
  uniqueInNamespace: ['host'],
};

function record() {
  const log = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), {
    level: 7,
    isGathered: true,
  });
  for (const written of [cell, site]) log.kinds({ type: 'ApplyKind', written });
  const outcomes = [
    log.send('PutCell', { name: 'a' }),
    log.send('PutSite', { name: 'one', cell: 'a', host: 'x' }, { provedBy: 'token:ann' }),
    log.send('PutSite', { name: 'two', cell: 'a', host: 'x' }),
    log.send('PutSite', { name: 'two', cell: 'b', host: 'y' }),
    log.send('DeleteCell', { name: 'a' }),
    log.send('PatchSite', { name: 'one', host: 'z' }),
  ].map(({ outcome }) => outcome.rejection ?? outcome.version);
  const entries = log.entries.map(({ data }) => Buffer.from(data).toString('base64'));
  const map = PartitionMap.fromLayout({ partitions: 8, gathered: { '*': true, a: false, b: 3 } });
  const partitions = ['a', 'b', 'prod', 'staging'].map((name) => map.gatheredPartition(name));
  return {
    entries,
    outcomes,
    digest: log.machine.digest(),
    gathered: map.data.gathered,
    partitions,
  };
}

beforeAll(loadKeyHashFunction);

it('routes, encodes and decides the commands of gathered namespaces as level 7 does', async () => {
  const golden = await readGoldenJson('gathered-namespaces', 7, record);
  expect(record()).toEqual(golden);
  const replay = new StateMachineHarness(BUILT_IN_KINDS);
  for (const entry of golden.entries) replay.commit(Buffer.from(entry, 'base64'));
  expect(replay.machine.digest()).toBe(golden.digest);
});
