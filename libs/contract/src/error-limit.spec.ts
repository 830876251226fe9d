import { describe, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { z } from 'zod';
import { MAX_FIELD_ERRORS } from './field-errors.js';
import { withErrorLimit } from './index.js';
import { collectFieldErrors } from './schema-errors.js';

describe('the error limit', () => {
  const invalid = (length: number) => Array.from({ length }, () => 'bad');
  const named = (values: unknown[]) => Object.fromEntries(values.map((one, at) => [`k${at}`, one]));

  it.each<[string, (leaf: z.ZodType<string>) => z.ZodType, unknown]>([
    ['a list', (leaf) => z.array(leaf).max(5_000), invalid(5_000)],
    ['the values of a map', (leaf) => z.record(z.string(), leaf), named(invalid(5_000))],
    ['the keys of a map', (leaf) => z.record(leaf, z.string()), named(invalid(5_000))],
    ['nested lists', (leaf) => z.array(z.array(leaf)), invalid(70).map(() => invalid(70))],
    [
      'a list within other schemas',
      (leaf) =>
        z.union([
          z.number(),
          z.object({ list: z.array(leaf).readonly().optional() }).transform(String),
        ]),
      { list: invalid(5_000) },
    ],
  ])('stops validating %s', (_what, build, value) => {
    let validated = 0;
    const leaf = z.string().refine(() => (validated += 1) < 0);
    expect(collectFieldErrors(build(leaf), value, 'data')).not.toEqual([]);
    expect(validated).toBe(MAX_FIELD_ERRORS);
  });

  // Depending on its version, Zod checks the length before or after the elements.
  it('stops validating a list that is too long', () => {
    let validated = 0;
    const list = z.array(z.string().refine(() => (validated += 1) < 0)).max(5);
    expect(collectFieldErrors(list, invalid(5_000), 'data')).not.toEqual([]);
    expect([0, MAX_FIELD_ERRORS]).toContain(validated);
  });

  it('leaves a schema of an unknown shape to Zod, with a warning', () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const list = z.array(z.number());
    Object.defineProperty(list._zod, 'constr', { value: undefined });
    expect(withErrorLimit(list).safeParse(invalid(50)).error.issues).toHaveLength(50);
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/parser.*Zod/), expect.anything()]]);
    warn.mockRestore();
  });

  it('finds an error at the end of a long list', () => {
    const list = [...invalid(5_000), 7];
    expect(collectFieldErrors(z.array(z.string()), list, 'data')).toEqual([
      { field: 'data.5000', reason: 'must be a string' },
    ]);
  });

  it('does not pass skipped entries to refinements', () => {
    const list = z
      .array(z.object({ id: z.string().min(5) }))
      .refine((all) => all.every(({ id }) => id));
    const schema = z.object({ list }).refine((all) => all.list.every(({ id }) => id));
    const value = { list: [...invalid(30).map((id) => ({ id })), null] };
    expect(collectFieldErrors(schema, value, '')).toHaveLength(MAX_FIELD_ERRORS);
  });

  it('lets a later option of a union accept the value', () => {
    const schema = withErrorLimit(z.union([z.array(z.number()), z.array(z.string())]));
    expect(schema.safeParse(invalid(50)).data).toEqual(invalid(50));
    expect(schema.safeParse([...invalid(50), null]).success).toBe(false);
  });

  const build = () =>
    z.strictObject({
      parts: z
        .array(
          z.strictObject({
            names: z.array(z.string().min(2)).max(25).default([]),
            labels: z.record(z.string().max(3), z.int().min(0)).optional(),
          }),
        )
        .refine((parts) => parts.length !== 3),
    });

  it('keeps the JSON Schema', () => {
    expect(z.toJSONSchema(withErrorLimit(build()))).toEqual(z.toJSONSchema(build()));
  });

  it('gives the same value or the same first errors as the unchanged schema', () => {
    const [limited, unchanged] = [withErrorLimit(build()), build()];
    const size = { maxLength: 30, size: 'max' } as const;
    const names = fc.array(fc.constantFrom<unknown>('a', 'ab', 'abc', null), size);
    const labels = fc.dictionary(fc.string({ maxLength: 5 }), fc.integer(), {
      maxKeys: 30,
      size: 'max',
    });
    const anyPart = fc.oneof(fc.record({ names, labels }, { requiredKeys: [] }), fc.jsonValue());
    const validPart = fc.constantFrom({}, { names: ['ab'], labels: { a: 1 } });
    const parts = fc.oneof(fc.array(anyPart, size), fc.array(validPart, size));
    const outcome = (schema: z.ZodType, value: unknown) => {
      const { data, error } = schema.safeParse(value);
      return { data, issues: error?.issues.slice(0, MAX_FIELD_ERRORS) };
    };
    fc.assert(
      fc.property(fc.record({ parts }), (value) => {
        expect(outcome(limited, value)).toEqual(outcome(unchanged, value));
      }),
      { seed: 40_001, numRuns: 200 },
    );
  });
});
