import { describe, expect, it } from '@jest/globals';
import { formatDuration } from '@metad/foundation';
import { formatRateAndEta } from '@metad/terminal/progress-bar.js';
import { formatTableCell, fieldColumn, renderTable, markColumnToTruncateFirst } from './table.js';

const rows = [
  { name: 'n1', lag: 7, labels: { zone: 'eu', tier: 'gold' } },
  { name: 'a-much-longer-name', lag: 12_000, labels: {} },
];
const columns = [fieldColumn('name'), fieldColumn('lag'), fieldColumn('labels')];

describe('a table', () => {
  it('shows only the key of a sealed text', () => {
    expect(formatTableCell(`sealed:9f2c41d7:${'Q'.repeat(22)}`)).toBe('(sealed, key 9f2c41d7)');
    expect(formatTableCell('sealed: yes')).toBe('sealed: yes');
  });

  it('aligns its columns', () => {
    expect(renderTable(rows, columns, 100).split('\n')).toEqual([
      'NAME                  LAG  LABELS',
      'n1                      7  zone=eu,tier=gold',
      'a-much-longer-name  12000  -',
    ]);
  });

  it.each([24, 30, 40])('fits %d columns', (width) => {
    const lines = renderTable(rows, columns, width).split('\n');
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(width);
    expect(lines.join()).toMatch(/…/);
  });

  it('truncates the marked columns first, and drops empty columns', () => {
    const reasons = fieldColumn('reason');
    const narrow = [fieldColumn('name'), reasons, markColumnToTruncateFirst(fieldColumn('labels'))];
    expect(renderTable(rows, narrow, 60).split('\n')[0]).toBe('NAME                REASON  LABELS');
    expect(renderTable(rows, narrow, 32).split('\n')).toEqual([
      'NAME                LABELS',
      'n1                  zone=eu,tie…',
      'a-much-longer-name  -',
    ]);
  });

  it('never truncates an id', () => {
    const id = 'acme-production/database-primary-00001';
    expect(
      renderTable([{ id, node: 'node-a-eu-west-1' }], [fieldColumn('id'), fieldColumn('node')], 40),
    ).toMatch(new RegExp(`^${id}  node-…$`, 'm'));
  });

  it('does not pass control characters to the terminal', () => {
    expect(formatTableCell('a\u001b[31mb\nc')).toBe('a\\u001b[31mb\\nc');
  });
});

describe('progress', () => {
  it('shows the rate and the remaining time', () => {
    expect(formatRateAndEta(0, 100, 1_000)).toBe('starting');
    expect(formatRateAndEta(50, 100, 1_000)).toBe('50.0/s, 1 s left');
    expect(formatRateAndEta(2_500, 10_000, 1_000)).toBe('2,500/s, 3 s left');
    expect([5_000, 65_000, 3_700_000].map(formatDuration)).toEqual([
      '5 s',
      '1 min 5 s',
      '1 h 1 min',
    ]);
  });
});
