import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { PartitionDirectory } from '../state/partition-directory.js';
import { KindChangeCoordinator } from './kind-change-coordinator.js';

it('resumes a pending change only when the feature level has been raised', async () => {
  const [clock, directory] = [new ManualClock(), new PartitionDirectory()];
  const [asked, warnings] = [[], []];
  const coordinator = new KindChangeCoordinator(
    { serves: () => true, leaderOf: () => 'n2', node: { self: 'n1' } },
    { now: { applied: [{ kind: 'disk', generation: 2, next: {} }] } },
    directory,
    null,
    { askOrNull: async (_node, _noun, _verb, { kind }) => (asked.push(kind), null) },
    clock,
    { warn: (about) => warnings.push(about) },
    null,
  );
  coordinator.start();
  const state = { incarnation: 'i', began: { partitions: 1 } };
  directory.update({ ...state, featureLevel: 10 });
  await clock.advance(1_000);
  expect(asked).toEqual([]);
  directory.update({ ...state, featureLevel: 11 });
  await clock.advance(100);
  expect([asked, warnings]).toEqual([['disk'], []]);
});
