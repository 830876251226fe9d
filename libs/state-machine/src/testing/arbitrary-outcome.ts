import fc from 'fast-check';
import { asCumulativeLeaderTimeMs, asLogIndex, asLogTime, parseJson } from '@metad/foundation';
import type { Lease, StoredRecord, JsonRecordData } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import type { AcceptedCommandOutcome } from '../outcome.js';

const field = fc.string({ unit: 'binary', maxLength: 12 });
const content = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.string({ unit: 'binary' }));
const value = fc
  .dictionary(field, content as fc.Arbitrary<unknown>, { maxKeys: 6 })
  .map((value): JsonRecordData => parseJson(JSON.stringify(value)) as JsonRecordData);
const time = fc.integer({ min: 0, max: 4e12 }).map(asLogTime);
const index = fc.integer({ min: 1, max: 1e9 }).map(asLogIndex);

const lease: fc.Arbitrary<Lease> = fc.record({
  ttlMs: fc.nat(),
  end: fc.nat().map(asCumulativeLeaderTimeMs),
  endsAt: time,
  shownEnd: time,
});

/** Generates random records, including values and keys that no client could send. */
export const arbitraryRecord: fc.Arbitrary<StoredRecord> = fc.record({
  kind: fc.constantFrom(...BUILT_IN_KINDS.kinds.map(({ kind }) => kind)),
  namespace: fc.constantFrom('prod', 'a_b-C'),
  key: fc.string({ unit: 'binary', minLength: 1 }).map((key) => `acme/${key}`),
  version: fc.integer({ min: 1, max: 1e6 }),
  value,
  ownership: fc.option(
    fc.record({ owner: fc.string({ minLength: 1 }), fence: fc.nat(), lease: fc.option(lease) }),
  ),
  lease: fc.option(lease),
  createdAt: time,
  updatedAt: time,
  index,
});

/**
 * Generates random results of accepted commands. In about half of them, the record and the last
 * event share the same data object.
 */
export const arbitraryAcceptedCommandOutcome: fc.Arbitrary<AcceptedCommandOutcome> = fc
  .record({
    changed: fc.boolean(),
    version: fc.integer({ min: 0, max: 1e6 }),
    fence: fc.option(index),
    index,
    time,
    events: fc.array(fc.record({ type: fc.constant('ResourceAssigned'), data: value }), {
      maxLength: 3,
    }),
    record: fc.option(arbitraryRecord),
    isShared: fc.boolean(),
  })
  .map(({ isShared, ...drawn }): AcceptedCommandOutcome => {
    const shared = isShared ? drawn.events.at(-1)?.data : undefined;
    const after = drawn.record;
    if (after === null || shared === undefined) return { accepted: true, ...drawn };
    return { accepted: true, ...drawn, record: { ...after, value: shared } };
  });
