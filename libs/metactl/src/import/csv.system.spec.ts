import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { UsageError } from '@metad/terminal/errors.js';
import { readCsv } from './csv.js';
import { ColumnMatcher, type TableRow } from './column-matcher.js';

async function* pieces(text: string, size: number): AsyncGenerator<string> {
  for (let at = 0; at < text.length; at += size) yield text.slice(at, at + size);
}

const matcher = new ColumnMatcher({ columns: {}, fields: ['a', 'b', 'c'] });

async function read(text: string, size = 65_536): Promise<TableRow[]> {
  const found: TableRow[] = [];
  for await (const row of (await readCsv(pieces(text, size), matcher))?.rows ?? []) found.push(row);
  return found;
}

const cellsOf = async (text: string, size?: number) =>
  (await read(text, size)).map(({ cells, fault }) => fault ?? cells);

describe('CSV', () => {
  const text = 'a,b,c\r\n1,"two, with comma",3\n\n"with ""quotes""",,"line\r\nend"\r\nlast,1,2';

  it.each([1, 2, 7, 1_000])('reads the same rows from chunks of %d characters', async (size) => {
    expect(await read(text, size)).toEqual([
      { line: 2, text: '1,"two, with comma",3', cells: ['1', 'two, with comma', '3'] },
      {
        line: 4,
        text: '"with ""quotes""",,"line\r\nend"',
        cells: ['with "quotes"', '', 'line\r\nend'],
      },
      { line: 6, text: 'last,1,2', cells: ['last', '1', '2'] },
    ]);
  });

  it('keeps quotation marks that do not enclose a cell', async () => {
    expect(await cellsOf('a,b\n1,27" screen\n2,a "new" one\n"3,x",5"\n4,"Q" branch\n')).toEqual([
      ['1', '27" screen'],
      ['2', 'a "new" one'],
      ['3,x', '5"'],
      ['4', '"Q" branch'],
    ]);
  });

  it('rejects only the row with an ambiguous quote', async () => {
    expect(await cellsOf('a,b\n3,"y"\n4,"a "b" c"\n5,"a ""b" c\n6,z\n')).toEqual([
      ['3', 'y'],
      expect.stringMatching(/ambiguous/),
      expect.stringMatching(/ambiguous/),
      ['6', 'z'],
    ]);
  });

  it.each(['2,x\n', '2,x\n3,"y"\n'])('fails at an unclosed quote before %j', async (rest) => {
    await expect(read(`a,b\n0,x\n1,"open\n${rest}`)).rejects.toThrow(/^line 3: .*closing quote/);
  });

  it('removes spaces around cells only if the header has them too', async () => {
    expect(await cellsOf('a, b\n1, x\n2, " y, z"\n')).toEqual([
      ['1', 'x'],
      ['2', ' y, z'],
    ]);
    expect(await cellsOf('a,b\n1, x\n')).toEqual([['1', ' x']]);
  });

  it('fails on an unterminated quote instead of reading everything into memory', async () => {
    await expect(read(`a,b\n"${`${'x'.repeat(999)}\n`.repeat(5_000)}`)).rejects.toThrow(
      /line 2: .*closing quote/,
    );
  });

  const characters = fc.constantFrom('x', 'é', '"', ',', ';', '\t', ' ', '\n', '\r');

  it('reads back any table that is written as RFC 4180 requires', async () => {
    const cell = fc.string({ unit: characters, maxLength: 6 });
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.tuple(cell, cell, cell), { maxLength: 5 }),
        fc.constantFrom(',', ';', '\t', '|'),
        fc.constantFrom('\n', '\r\n'),
        fc.integer({ min: 1, max: 30 }),
        async (rows, separator, ending, size) => {
          const quote = (value: string) =>
            /["\r\n]/.test(value) || value.includes(separator)
              ? `"${value.replaceAll('"', '""')}"`
              : value;
          const lines = [['a', 'b', 'c'], ...rows].map((row) => row.map(quote).join(separator));
          expect(await cellsOf(lines.join(ending) + ending, size)).toEqual(rows);
        },
      ),
      { seed: 4180, numRuns: 500 },
    );
  });

  it('assigns every line of arbitrary text to exactly one row, or fails', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.string({ unit: characters, maxLength: 40, size: 'max' }),
        async (body) => {
          const rows = await read(`a,b\n${body}`, 7).catch((error) => error);
          if (!Array.isArray(rows)) return expect(rows).toBeInstanceOf(UsageError);
          const squeeze = (value: string) => value.replace(/[\r\n]/g, '');
          expect(squeeze(rows.map((row) => row.text).join(''))).toBe(squeeze(body));
          for (const row of rows.filter(({ fault }) => fault === undefined))
            expect(row.cells.join('').replace(/[^xé]/g, '')).toBe(row.text.replace(/[^xé]/g, ''));
          await read(body, 7).catch((error: unknown) => expect(error).toBeInstanceOf(UsageError));
        },
      ),
      { seed: 4180, numRuns: 500 },
    );
  });
});
