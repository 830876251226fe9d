import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { StoredRecord } from '@metad/eventsourcing';
import type { Outcome } from '../outcome.js';
import { outcomes, records } from '../testing/arbitrary-outcome.js';
import { outcomeText, readOutcome } from './outcome-text.js';

const asJson = (body: unknown): unknown => JSON.parse(JSON.stringify(body));

const refusals: fc.Arbitrary<Outcome> = fc
  .tuple(outcomes, fc.option(records), fc.string())
  .map(([{ index, time }, record, message]) => {
    const rejection = { code: 'NOT_FOUND', rule: 'there', message, details: { message } } as const;
    return { accepted: false, index, time, rejection, record };
  });

/** Returns the brief outcome that a deduplication row stores. */
const inBrief = (outcome: Outcome): Outcome =>
  outcome.accepted
    ? { ...outcome, events: [], record: null }
    : { ...outcome, rejection: { ...outcome.rejection, message: '' }, record: null };

/** Makes the record look changed by the outcome's own entry, as most records are. */
const changedHere = (outcome: Outcome): Outcome => {
  if (!outcome.accepted || outcome.record === null) return outcome;
  const { index, time, record, version } = outcome;
  const changed: StoredRecord = { ...record, version, index, updatedAt: time };
  return { ...outcome, record: { ...changed, ownership: null, lease: null } };
};

describe('an encoded outcome', () => {
  it('decodes, together with its row, to the original outcome', () => {
    fc.assert(
      fc.property(fc.oneof(outcomes, refusals), fc.boolean(), (drawn, isOfEntry) => {
        const outcome = isOfEntry ? changedHere(drawn) : drawn;
        expect(readOutcome(outcomeText(outcome), inBrief(outcome))).toEqual(asJson(outcome));
      }),
    );
  });
});
