import { describe, expect, it } from '@jest/globals';
import type { Measured } from '../load/rounds.js';
import { renderFigures, replaceFigures } from './figures.js';
import { ratioLine, type FigureReport, type Report, type ReportSide } from './report.js';
import type { Section } from './sections.js';

/** Builds the measurement of one side from its rate in each round. */
function turns(...rates: readonly number[]): Measured {
  const rounds = rates.map((perSecond) => ({ perSecond }));
  return {
    perSecond: rates[0],
    p50: 12_000,
    p99: 41_000,
    cpuMicros: 199.6,
    rounds,
  } as unknown as Measured;
}

const side = (label: string, peer: ReportSide['peer']): ReportSide => ({
  label,
  peer,
  version: '1',
  guarantees: { put: `as ${label} promises`, get: '' },
});

const report = {
  what: 'versus-all',
  machine: { processors: '2 × A' },
  sides: [
    side('metad', 'metad'),
    side('tables', 'metad'),
    side('etcd', 'etcd'),
    side('zookeeper', 'zookeeper'),
  ],
  rows: [
    {
      load: 'commands@256',
      sides: {
        metad: turns(600, 100, 900),
        tables: turns(300, 50, 450),
        etcd: turns(400, 50, 1_000),
        zookeeper: turns(500, 0, 900),
      },
    },
  ],
} as unknown as Report;

describe('the ratio line of a comparison', () => {
  it('contains the median of the per-round ratios', () => {
    expect(ratioLine(report)).toBe(
      'commands@256 metad/etcd 1.50 metad/zookeeper 1.10 tables/etcd 0.75',
    );
  });

  it('is null when no other store was measured', () => {
    expect(ratioLine({ ...report, sides: report.sides.slice(0, 2) })).toBeNull();
  });
});

describe('the figures of the benchmarks page', () => {
  const restart: FigureReport = {
    what: 'restart',
    machine: report.machine,
    note: '',
    rows: [
      { name: 'baseline', unit: 'ms', value: 77 },
      { name: 'ready', unit: 'ms', value: 1234.5 },
    ],
  };
  const section: Section = {
    what: 'restart',
    title: 'Restart',
    method: 'One node restarts.',
    figures: [['ready', 'Time until ready', 'ms']],
  };

  it('show the comparison and only the selected rows of other results', () => {
    const figures = renderFigures([report, restart], [section]);
    expect(figures).toContain('| commands@256 | metad | 600 | 12.0 | 41.0 | 200 | 1.50 |');
    expect(figures).toContain('| Time until ready | 1,230 ms |');
    expect(figures).not.toContain('77');
  });

  it('show a series as a table and as a chart', () => {
    const points = [
      { name: 'memory at 10000', unit: 'MB', value: 200 },
      { name: 'memory at 1000000', unit: 'MB', value: 750 },
    ];
    const withSeries: Section = { ...section, series: [['memory', 'Memory, MB']] };
    const rows = [...restart.rows, ...points];
    const figures = renderFigures([report, { ...restart, rows }], [withSeries]);
    expect(figures).toContain('| 1,000,000 | 750 |');
    expect(figures).toContain('["10,000","1,000,000"]\n  y-axis 0 --> 900\n  line [200,750]');
    expect(() => renderFigures([report, restart], [withSeries])).toThrow('has no row "memory at');
  });

  it('are rejected when a result or a selected row is missing', () => {
    expect(() => renderFigures([report], [section])).toThrow('restart.json is missing');
    expect(() => renderFigures([report, { ...restart, rows: [] }], [section])).toThrow(
      'has no row "ready"',
    );
  });

  it('replace only the text between the markers', () => {
    const page = (figures: string) =>
      `before\n<!-- figures: written by \`npm run bench -- page\` -->\n\n${figures}\n\n` +
      '<!-- /figures -->\nafter';
    expect(replaceFigures(page('old'), 'new')).toBe(page('new'));
    expect(() => replaceFigures('no markers', 'new')).toThrow('the page must contain');
  });
});
