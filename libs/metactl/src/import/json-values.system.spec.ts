import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { UsageError } from '@metad/terminal/errors.js';
import { readJsonValues } from './json-values.js';
import { entryCharsMax, type TextEntry } from './text-lines.js';

async function* pieces(text: string, size: number): AsyncGenerator<string> {
  for (let at = 0; at < text.length; at += size) yield text.slice(at, at + size);
}

async function read(text: string, size = 65_536): Promise<TextEntry[]> {
  const found: TextEntry[] = [];
  for await (const entries of readJsonValues(pieces(text, size))) found.push(...entries);
  return found;
}

describe('the values of a JSON file', () => {
  it('have the number of the line on which they begin', async () => {
    const linesOf = async (text: string) => (await read(text)).map(({ line }) => line);
    expect(await linesOf('{"a":1}\r\n\r\n{"a":2}')).toEqual([1, 3]);
    expect(await linesOf('[\n{"a":\n1},\n\n{"a":2}]')).toEqual([2, 5]);
    expect(await linesOf(' [ ]\n')).toEqual([]);
  });

  it('are read line by line if the first line is only a broken one', async () => {
    expect(await read('{\n{"a":1}\n')).toHaveLength(2);
    expect(await read('[1,2]\n{"a":1}\n')).toHaveLength(2);
  });

  it.each([
    ['[{"a":1},\n{"a":', /value that begins on line 2 is not closed/],
    ['[{"a":1},\n{"a":2}', /array that begins on line 1 is not closed/],
    ['[{"a":1},\n{"a":"5" rack"},\n{}]', /line 2 .* a string is not closed/],
    ['[{"a":1}},\n{}]', /line 1 .* unexpected }/],
  ])('cannot be found in %j', async (text, message) => {
    await expect(read(text)).rejects.toThrow(message);
  });

  it.each(['{}\n{"a":"', '[{},\n{"a":"'])('end at the limit after %j', async (start) => {
    let length = 0;
    async function* endless() {
      for (yield start; ; length += 65_536) yield 'x'.repeat(65_536);
    }
    const readAll = async () => {
      for await (const entries of readJsonValues(endless())) Array.from(entries);
    };
    await expect(readAll()).rejects.toThrow(/^line 2 is longer than the limit/);
    expect(length).toBeLessThanOrEqual(entryCharsMax);
  });

  it('are the same in every layout and for every chunk size', async () => {
    const object = fc.record({ data: fc.jsonValue({ maxDepth: 3 }) });
    await fc.assert(
      fc.asyncProperty(
        fc.array(object, { minLength: 1, maxLength: 3 }),
        fc.array(fc.jsonValue({ maxDepth: 2 }), { maxLength: 3 }),
        fc.integer({ min: 1, max: 40 }),
        async (objects, others, size) => {
          const all = [...objects, ...others];
          const layouts = [
            [all, JSON.stringify(all)],
            [all, JSON.stringify(all, null, 2)],
            [all, all.map((value) => JSON.stringify(value)).join('\r\n')],
            [objects, objects.map((value) => JSON.stringify(value, null, '\t')).join('\n')],
          ] as const;
          for (const [values, text] of layouts) {
            const found = (await read(text, size)).map(
              (entry) => JSON.parse(entry.text) as unknown,
            );
            expect(JSON.stringify(found)).toBe(JSON.stringify(values));
          }
        },
      ),
      { seed: 8259, numRuns: 200 },
    );
  });

  it('never lose characters of arbitrary text without an error', async () => {
    const unit = fc.constantFrom('{', '}', '[', ']', '"', '\\', ',', ':', '\n', ' ', '1');
    const digits = (text: string) => text.replace(/\D/g, '');
    await fc.assert(
      fc.asyncProperty(fc.string({ unit, maxLength: 12 }), async (body) => {
        const text = `[{},${body}]`;
        const found = await read(text, 3).catch((error: unknown) => error);
        if (!Array.isArray(found)) expect(found).toBeInstanceOf(UsageError);
        else
          expect(digits(found.map((entry: TextEntry) => entry.text).join(''))).toBe(digits(text));
      }),
      { seed: 8259, numRuns: 2_000 },
    );
  });
});
