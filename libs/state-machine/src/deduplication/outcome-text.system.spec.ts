import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { StoredRecord } from '@metad/eventsourcing';
import type { CommandOutcome } from '../outcome.js';
import { arbitraryAcceptedCommandOutcome, arbitraryRecord } from '../testing/arbitrary-outcome.js';
import { encodeCommandOutcome, decodeCommandOutcome } from './outcome-text.js';

const asJson = (body: unknown): unknown => JSON.parse(JSON.stringify(body));

const refusals: fc.Arbitrary<CommandOutcome> = fc
  .tuple(arbitraryAcceptedCommandOutcome, fc.option(arbitraryRecord), fc.string())
  .map(([{ index, time }, record, message]) => {
    const rejection = { code: 'NOT_FOUND', rule: 'there', message, details: { message } } as const;
    return { accepted: false, index, time, rejection, record };
  });

/** Returns the brief outcome that a deduplication row stores. */
const inBrief = (outcome: CommandOutcome): CommandOutcome =>
  outcome.accepted
    ? { ...outcome, events: [], record: null }
    : { ...outcome, rejection: { ...outcome.rejection, message: '' }, record: null };

/** Makes the record look changed by the outcome's own entry, as most records are. */
const changedHere = (outcome: CommandOutcome): CommandOutcome => {
  if (!outcome.accepted || outcome.record === null) return outcome;
  const { index, time, record, version } = outcome;
  const changed: StoredRecord = { ...record, version, index, updatedAt: time };
  return { ...outcome, record: { ...changed, ownership: null, lease: null } };
};

describe('an encoded outcome', () => {
  it('decodes, together with its row, to the original outcome', () => {
    fc.assert(
      fc.property(
        fc.oneof(arbitraryAcceptedCommandOutcome, refusals),
        fc.boolean(),
        (drawn, isOfEntry) => {
          const outcome = isOfEntry ? changedHere(drawn) : drawn;
          expect(decodeCommandOutcome(encodeCommandOutcome(outcome), inBrief(outcome))).toEqual(
            asJson(outcome),
          );
        },
      ),
    );
  });
});
