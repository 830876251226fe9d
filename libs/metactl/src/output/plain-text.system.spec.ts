import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import fc from 'fast-check';
import { parse } from 'yaml';
import { formatCliError } from './error-text.js';
import { Printer, type OutputFormat } from './printer.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import { formatRecordSummary } from './record-text.js';
import { fieldColumn, fieldColumns, renderTable } from './table.js';

const CONTROL = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/u;
const text = fc.string({
  unit: fc.constantFrom(...'ab é漢😀"\\:#-\n\r\t\0\u001b\u007f\u0085\u009b\u2028\u202e\u2066'),
  maxLength: 100,
  size: 'medium',
});
const flat = fc.oneof(text, fc.array(text), fc.dictionary(text, text, { maxKeys: 3 }));
const record = fc.dictionary(text, fc.oneof(flat, fc.array(flat, { maxLength: 2 })), {
  minKeys: 1,
  maxKeys: 3,
});
const SEEDED = { seed: 40_002, numRuns: 200 };

function capture(print: (stream: NodeJS.WriteStream) => void): string {
  let written = '';
  print({ write: (chunk: string) => (written += chunk) } as unknown as NodeJS.WriteStream);
  return written;
}

const printed = (format: OutputFormat, print: (printer: Printer) => void) =>
  capture((stream) => print(new Printer(format, stream, stream)));

/** Checks that the output has no control characters within its lines, and counts the lines. */
function plainLines(output: string): number {
  const lines = output.replace(/\n$/, '').split('\n');
  expect(lines.filter((line) => CONTROL.test(line))).toEqual([]);
  return lines.length;
}

describe('control characters', () => {
  it('neither appear in a table or record nor add lines to it', () => {
    fc.assert(
      fc.property(record, (row) => {
        expect(plainLines(printed('table', (to) => to.record(row)))).toBe(Object.keys(row).length);
        expect(plainLines(printed('table', (to) => to.rows([row, row])))).toBe(3);
        expect(formatRecordSummary({ id: '\n', data: row })).not.toMatch(CONTROL);
      }),
      SEEDED,
    );
  });

  it.each([
    ['json', (output: string): unknown => JSON.parse(output)],
    ['yaml', (output: string): unknown => parse(output)],
  ] as const)('are escaped in %s without changing the value', (format, read) => {
    fc.assert(
      fc.property(record, (row) => {
        const output = printed(format, (to) => to.value(row));
        plainLines(output);
        expect(read(output)).toEqual(row);
      }),
      SEEDED,
    );
  });

  it('are escaped in notes and errors', () => {
    fc.assert(
      fc.property(text, (value) => {
        expect(plainLines(printed('table', (to) => to.note(value)))).toBe(1);
        const fault = { field: value, reason: value };
        const records = [{ namespace: value, id: value, reason: value }];
        const details = { faults: [fault, fault], records, [`key${value}`]: value };
        expect(plainLines(formatCliError(new MetadError('RULE_VIOLATED', value, details)))).toBe(5);
        expect(plainLines(formatCliError(new MetadError('NOT_FOUND', value)))).toBe(1);
        plainLines(formatCliError(new Error(value)));
      }),
      SEEDED,
    );
  });

  it('are escaped in the note of a progress bar', () => {
    const output = capture((stream) => {
      new ProgressBar('job', 'rows', Object.assign(stream, { isTTY: true })).update(
        0,
        1,
        '\u009b2J',
      );
    });
    expect(output).toContain('\\u009b2J');
  });
});

describe('a table', () => {
  it('aligns and truncates by the width that characters have in a terminal', () => {
    const rows = [
      { city: '東京', n: 1 },
      { city: 'Ko\u0308ln', n: 2 },
      { city: '東京都千代田区', n: 3 },
    ];
    expect(renderTable(rows, fieldColumns('city', 'n'), 11).split('\n')).toEqual([
      'CITY      N',
      '東京      1',
      'Ko\u0308ln      2',
      '東京都…   3',
    ]);
  });

  it('renders 200,000 rows and reads each value once', () => {
    let reads = 0;
    const rows = Array.from({ length: 200_000 }, (_, at) => ({ id: `r${at}` }));
    const columns = [fieldColumn('id'), { title: 'read', of: () => (reads += 1) }];
    const lines = renderTable(rows, columns, 80).split('\n');
    expect(lines).toHaveLength(200_001);
    expect(lines.at(-1)).toBe('r199999  200000');
  });
});
