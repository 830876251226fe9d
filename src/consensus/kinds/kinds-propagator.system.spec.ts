import { expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { decideKindCommand } from '@metad/state-machine';
import { partitionWith } from '@metad/state-machine/testing';
import { isBeyondCutoff } from '@metad/backup/restore/restore-time.js';
import { KnownKinds } from '../state/known-kinds.js';
import { proposalDroppedError } from '../proposal-outcome.js';
import { KindsPropagator } from './kinds-propagator.js';

const partition = asPartitionId(1);
// Some fragments end between the halves of a surrogate pair.
const field = { type: 'text', optional: true, about: '😀"€'.repeat(240) };
const fields = Object.fromEntries(Array.from({ length: 100 }, (_, n) => [`f${n}`, field]));

/** Returns kinds whose declarations have about 220 KB each. */
function largeKinds(names: string, known = new KnownKinds()) {
  for (const name of names) {
    const kind = { kind: `large-${name}`, about: 'Large', key: ['name'] };
    const written = { ...kind, fields: { spec: { type: 'object', fields } } };
    known.learn({ kinds: decideKindCommand(known.now, { type: 'ApplyKind', written }) });
  }
  return known;
}

const kinds = largeKinds('abcdef');

/** Returns the propagator of a new leader. `isLost` selects the proposals that Raft drops. */
function elect(log, known = kinds, isLost = (_proposal: number) => false) {
  log.elect();
  let proposals = 0;
  const propose = async (_: number, data: Uint8Array) => {
    if (data.length > 1_000_000) throw proposalDroppedError(partition, 'tooLarge', null);
    if (isLost(proposals++)) throw proposalDroppedError(partition, 'replaced', null);
    await Promise.resolve();
    return log.commit(data);
  };
  return new KindsPropagator(
    { propose },
    { has: () => true, user: () => log.machine },
    known,
    { cluster: () => ({ featureLevel: log.level }) },
    { now: () => log.now, monotonic: () => log.now },
  );
}

async function interrupted(isLost = (proposal: number) => proposal >= 2) {
  const log = partitionWith();
  await expect(elect(log, kinds, isLost).propagate(partition)).rejects.toThrow(/leader changed/);
  expect(log.machine.kinds.generation).toBe(0);
  return log;
}

it('proposes more declarations than one entry holds ahead of the next command', async () => {
  const log = partitionWith();
  const propagator = elect(log);
  const propagation = propagator.propagate(partition);
  expect(propagator.propagate(partition)).toBe(propagation);
  const result = Promise.resolve().then(() => log.send('PutLargeF', { name: 'a', spec: {} }));
  await propagation;
  expect((await result).outcome.accepted).toBe(true);
  expect(log.machine.kinds.applied).toEqual(kinds.now.applied);
  expect(log.machine.partialKindsDiff).toBeNull();
  expect(propagator.propagate(partition)).toBeNull();
});

it('finishes even if each leader commits only two fragments', async () => {
  const log = await interrupted();
  const propagate = () => elect(log, kinds, (proposal) => proposal >= 2).propagate(partition);
  await expect(propagate()).rejects.toThrow(/leader changed/);
  await propagate();
  expect(log.machine.kinds.applied).toEqual(kinds.now.applied);
});

it.each([0, 1, 5])('recovers from the loss of fragment %i', async (lost) => {
  const log = await interrupted((proposal) => proposal === lost);
  await elect(log).propagate(partition);
  expect(log.machine.kinds.applied).toEqual(kinds.now.applied);
});

it('ignores repeated fragments', async () => {
  const log = await interrupted();
  const first = log.entries[1].data;
  const propagation = elect(log).propagate(partition);
  log.commit(first);
  await propagation;
  log.commit(first);
  expect(log.machine.kinds.applied).toEqual(kinds.now.applied);
  expect(log.machine.partialKindsDiff).toBeNull();
});

it('continues on a replica that installed a snapshot between two fragments', async () => {
  const log = await interrupted();
  const replica = await log.restored();
  await elect(log).propagate(partition);
  for (const entry of log.entries.slice(replica.appliedIndex())) replica.apply(entry, undefined);
  expect(replica.kinds.applied).toEqual(kinds.now.applied);
});

it.each([
  ['a later generation', 'abcdefg'],
  ['other kinds of the same generation, as after a restore', 'uvwxyz'],
  ['kinds that fit into one entry', 'u'],
])('discards the fragments when it receives %s', async (_, names) => {
  const [log, other] = [await interrupted(), largeKinds(names)];
  await elect(log, other).propagate(partition);
  expect(log.machine.kinds.applied).toEqual(other.now.applied);
  expect(log.machine.partialKindsDiff).toBeNull();
});

it('does not continue fragments that its own pending proposal will discard', async () => {
  const [log, known] = [await interrupted(), largeKinds('ab')];
  const propagator = elect(log, known);
  const earlier = propagator.propagate(partition);
  largeKinds('cdef', known);
  await Promise.all([earlier, propagator.propagate(partition)]);
  expect(log.machine.kinds.applied).toEqual(kinds.now.applied);
});

it('lets a restore stop before the fragment that completes an unwanted generation', async () => {
  const log = partitionWith();
  await elect(log).propagate(partition);
  const cutAt = (generationMax: number) =>
    log.entries.findIndex((one) => isBeyondCutoff({ moment: null, generationMax }, partition, one));
  expect([cutAt(5), cutAt(6)]).toEqual([log.entries.length - 1, -1]);
});
