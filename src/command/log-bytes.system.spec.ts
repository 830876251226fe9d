import { deepStrictEqual } from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import type { FieldError, MetadError } from '@metad/contract';
import { readRequestBody, type RequestBody } from '@metad/contract/requests';
import fc from 'fast-check';
import { asLogTime } from '@metad/foundation';
import { decodeStateMachineEntry, encodeCommandLogEntry } from '@metad/state-machine';

// The leader applies the parsed request, while every other replica parses the bytes in the log.
// Both must give the same value, whatever a client sends.

const digits = fc.bigInt({ min: 1n, max: 10n ** 20n }).map(String);
const numbers = fc.oneof(
  fc.constantFrom('1e400', '-1e400', '1E+309', '1e308', '-0', '-0.0', '0e999', '1e-400', '1e0400'),
  fc.constantFrom(
    '9'.repeat(308),
    '9'.repeat(309),
    `${'9'.repeat(220)}e99`,
    `1.${'0'.repeat(250)}1e0`,
  ),
  fc
    .tuple(digits, fc.constantFrom('.5', '', '.123456789'), fc.integer({ min: -400, max: 400 }))
    .map(([whole, part, exponent]) => `${whole}${part}e${exponent}`),
  fc.double().filter(Number.isFinite).map(String),
);
const strings = fc.oneof(
  fc.constantFrom('"\\ud800"', '"\\udc00\\ud800"', '"\\u005f_proto__"', '"a\\u0000"', '"1e400"'),
  fc.string({ unit: 'grapheme' }).map((text) => JSON.stringify(text)),
  fc.constantFrom('" ,1e400"', '"\u2028"', '"\\/"', '"0199a0c4-5b1e-7c52-9d0e-2f6a1b3c4d5e"'),
);
const names = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom('"a"', '"b"', '"\\u0061"', '"2"', '"1"', '"toJSON"') },
  { weight: 1, arbitrary: fc.constantFrom('"__proto__"', '"constructor"', '"_\\u005fproto__"') },
);
const space = fc.constantFrom('', ' ', '\n\t');

/** Generates JSON texts, including forms that `JSON.stringify` would never write. */
const { value: texts } = fc.letrec<{ value: string }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4, depthSize: 'small' },
    fc.oneof(numbers, strings, fc.constantFrom('null', 'true', 'false')),
    fc
      .tuple(space, fc.array(tie('value'), { maxLength: 4 }))
      .map(([gap, values]) => `[${gap}${values.join(`,${gap}`)}]`),
    fc
      .tuple(space, fc.array(fc.tuple(names, tie('value')), { maxLength: 5 }))
      .map(
        ([gap, fields]) => `{${fields.map(([name, text]) => `${name}:${gap}${text}`).join(',')}}`,
      ),
  ),
}));
const deep = fc.nat(40).map((depth) => `${'['.repeat(depth)}1e400${']'.repeat(depth)}`);
const bodies = fc
  .tuple(fc.oneof({ weight: 9, arbitrary: texts }, { weight: 1, arbitrary: deep }), fc.boolean())
  .map(([text, isPacket]) => {
    const request = `{"commandId":"x","data":{},"expect":${text}}`;
    return isPacket ? `{"pattern":"p","id":"7","data":${request}}` : request;
  });

function accepted(text: string): RequestBody | null {
  try {
    return readRequestBody(Buffer.from(text), 100_000);
  } catch (error) {
    expect((error as MetadError).code).toBe('INVALID_ARGUMENT');
    return null;
  }
}

describe('an accepted request body', () => {
  it('equals what every replica parses from the log', () => {
    let count = 0;
    fc.assert(
      fc.property(bodies, (text) => {
        const request = accepted(text);
        if (request === null) return;
        count += 1;
        const stamp = { time: asLogTime(1), monotonic: 1, level: 1 };
        const named = { namespace: 'prod', command: 'PlaceTenant' };
        const entry = encodeCommandLogEntry({ ...named, ...stamp, body: request.body });
        const read = JSON.parse(decodeStateMachineEntry(entry, true).body) as unknown;
        deepStrictEqual(request.value, read);
        // Rules iterate over properties, so their order must match too.
        expect(JSON.stringify(request.value)).toBe(JSON.stringify(read));
        expect(JSON.parse(JSON.stringify(read))).toEqual(zeroed(read));
      }),
      { numRuns: 5_000 },
    );
    expect(count).toBeGreaterThan(1_000);
  });

  it.each([
    ['{"commandId":"x","data":{},"expect":{"owner":1e400}}', 'expect.owner'],
    ['{"pattern":"p","id":"7","data":{"data":{},"expect":{"owner":1e400}}}', 'expect.owner'],
    ['{"data":{"labels":[1,-1e999]}}', 'data.labels.1'],
    [`{"data":{"n": ${'9'.repeat(309)}}}`, 'data.n'],
  ])('contains no non-finite number: %.60s', (text, field) => {
    let error: unknown;
    try {
      readRequestBody(Buffer.from(text), 1_000);
    } catch (thrown) {
      error = thrown;
    }
    const faults = (error as MetadError | undefined)?.details['faults'] as FieldError[] | undefined;
    expect(faults?.map((fault) => fault.field)).toEqual([field]);
  });
});

/** Replaces -0 with 0, because `JSON.stringify` does not preserve the sign. */
function zeroed(value: unknown): unknown {
  if (value === 0) return 0;
  if (Array.isArray(value)) return value.map(zeroed);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, zeroed(part)]));
}
