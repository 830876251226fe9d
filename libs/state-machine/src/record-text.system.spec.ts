import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { asPartitionId } from '@metad/foundation';
import { toApiRecordBody } from './outcome.js';
import { recordToJson, toCommandReply } from './record-text.js';
import { arbitraryAcceptedCommandOutcome, arbitraryRecord } from './testing/arbitrary-outcome.js';

const asJson = (body: unknown): unknown => JSON.parse(JSON.stringify(body));

describe('JSON built by concatenation', () => {
  it('is the JSON of the record as clients see it', () => {
    fc.assert(
      fc.property(arbitraryRecord, (drawn) => {
        const text = recordToJson(drawn);
        expect(JSON.parse(text)).toEqual(asJson(toApiRecordBody(drawn)));
        expect(namesIn(text).length).toBe(new Set(namesIn(text)).size);
      }),
    );
  });

  it('is the JSON of the reply', () => {
    const scope = { incarnation: 'c7f3', partition: asPartitionId(3) };
    fc.assert(
      fc.property(arbitraryAcceptedCommandOutcome, fc.boolean(), (drawn, duplicate) => {
        const { version, fence, events, record, index, changed, brief } = drawn;
        const expected = {
          outcome: duplicate ? 'duplicate' : changed ? 'applied' : 'noop',
          version,
          position: `m1.c7f3.3.${index}`,
          events,
          ...(fence !== null && { fence }),
          ...(brief === true && { brief }),
          record: record && toApiRecordBody(record),
        };
        expect(toCommandReply({ outcome: drawn, duplicate }, scope)).toEqual(asJson(expected));
      }),
    );
  });
});

/** Returns the property names of the outermost JSON object, including duplicates. */
function namesIn(text: string): string[] {
  const names: string[] = [];
  let depth = 0;
  for (const token of text.matchAll(/"(?:[^"\\]|\\.)*"(:?)|[[\]{}]/g)) {
    if ('[{'.includes(token[0])) depth += 1;
    else if (']}'.includes(token[0])) depth -= 1;
    else if (depth === 1 && token[1] === ':') names.push(token[0]);
  }
  return names;
}
