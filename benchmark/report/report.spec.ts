import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import type { Measured } from '../load/rounds.js';
import { renderFigures } from './figures.js';
import { formatNumber, replaceBlock } from './markdown.js';
import { renderPages } from './pages.js';
import { ratioLine, type FigureReport, type Report, type ReportSide } from './report.js';
import { SavedResults } from './saved-results.js';
import type { Section } from './sections.js';
import { renderSummary } from './summary.js';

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
    group: 'sizing',
    title: 'Restart',
    method: 'One node restarts.',
    figures: [['ready', 'Time until ready', 'ms']],
  };
  const render = (reports, sections) =>
    renderFigures(new SavedResults(reports), { sizing: 'Sizing' }, sections);

  it('show the comparison and only the selected rows of other results', () => {
    const figures = render([report, restart], [section]);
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
    const figures = render([report, { ...restart, rows }], [withSeries]);
    expect(figures).toContain('| 1,000,000 | 750 |');
    expect(figures).toContain('["10,000","1,000,000"]\n  y-axis 0 --> 900\n  line [200,750]');
    expect(() => render([report, restart], [withSeries])).toThrow('has no row "memory at');
  });

  it('are rejected when a result or a selected row is missing', () => {
    expect(() => render([report], [section])).toThrow('restart.json is missing');
    expect(() => render([report, { ...restart, rows: [] }], [section])).toThrow(
      'has no row "ready"',
    );
  });

  it('replace only the text between the markers', () => {
    const page = (figures: string) =>
      `before\n<!-- figures: written by \`npm run bench -- page\` -->\n\n${figures}\n\n` +
      '<!-- /figures -->\nafter';
    expect(replaceBlock(page('old'), 'figures', 'new')).toBe(page('new'));
    expect(() => replaceBlock('no markers', 'figures', 'new')).toThrow('the page must contain');
  });
});

describe('a summary', () => {
  const machine = {
    date: '2027-01-02',
    metad: '0.8.0',
    processors: 'A',
    programs: { etcd: '3.5.1' },
  };
  function render(older, release = '0.8.0') {
    const rows = [{ name: 'rate', value: 5 }];
    const reports = [
      { what: 'old', machine: { ...machine, date: '2027-01-01', ...older }, rows },
      { what: 'new', machine, rows },
    ];
    const cite = ({ what }) => ({
      what,
      cells: ({ figure, peer }) => [what, peer('etcd'), figure('rate')],
    });
    return renderSummary({ head: [], rows: reports.map(cite) }, new SavedResults(reports), release);
  }

  it("names the version of each row's own peer", () => {
    expect(render({ programs: { etcd: '3.4.2' } })).toContain(
      '| old | etcd 3.4.2 | 5 |\n| new | etcd 3.5.1 | 5 |\n\nAll rows were measured with metad 0.8.0 on A.',
    );
    expect(render({ programs: undefined })).toContain('| old | etcd (version unknown) |');
  });

  it.each([
    [{ metad: '0.7.0' }, '1. Not this release. Measured with metad 0.7.0 on A.'],
    [{ processors: 'B' }, '1. Another processor. Measured with metad 0.8.0 on B.'],
    [
      { programs: { 'nats-server': '2.9' } },
      '1. Measured with metad 0.8.0 and nats-server 2.9 on A.',
    ],
  ])('marks only the row that has %j', (older, note) => {
    expect(render(older)).toContain('5 <sup>(1)</sup> |\n| new | etcd 3.5.1 | 5 |');
    expect(render(older)).toContain(note);
  });

  it('marks every row if even the newest is of an earlier release', () => {
    expect(render({}, '0.9.0').match(/<sup>\(1\)/g)).toHaveLength(2);
    expect(render({}, '0.9.0')).not.toContain('metad 0.9.0');
  });
});

describe('the saved results', () => {
  const root = join(import.meta.dirname, '../..');
  const withoutPadding = (text) => text.replace(/ +/g, ' ').replace(/-{3,}/g, '---');

  it('are cited in the README with the command that was timed, and with their benchmark', () => {
    const results = SavedResults.read(join(root, 'benchmark/results'));
    const seconds = (name) => formatNumber(results.value('rebuild', name));
    const [[, readme]] = renderPages(root);
    const row = readme.split('\n').find((line) => line.includes('| `metactl projection rebuild'));
    expect(row).toContain(
      `| ${seconds('rebuild placement')} s, or ${seconds('rebuild placement --source log')} s from the whole log |`,
    );
    expect(row).toContain('| `rebuild`');
  });

  it('match the README and the benchmarks page, as after `npm run bench -- page`', () => {
    const pages = renderPages(root);
    expect(pages.map(([path]) => path)).toEqual(['README.md', 'docs/benchmarks.md']);
    for (const [path, text] of pages)
      expect(withoutPadding(readFileSync(join(root, path), 'utf8'))).toBe(withoutPadding(text));
  });
});
