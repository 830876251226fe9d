import { describe, expect, it } from '@jest/globals';
import type { Measured } from '../load/rounds.js';
import { ratioLine, type Report, type ReportSide } from './report.js';
import { withSummary } from './summary.js';

/** A side as it was measured turn by turn. */
function turns(...rates: readonly number[]): Measured {
  const rounds = rates.map((perSecond) => ({ perSecond }));
  return { perSecond: rates[0], p99: 41_000, cpuMicros: 199.6, rounds } as unknown as Measured;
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

describe('a comparison in turns', () => {
  it('ends with the middle of the ratios turn by turn, as a script reads them', () => {
    expect(ratioLine(report)).toBe(
      'commands@256 metad/etcd 1.50 metad/zookeeper 1.10 tables/etcd 0.75',
    );
  });

  it('has no such line when metad is by itself', () => {
    expect(ratioLine({ ...report, sides: report.sides.slice(0, 2) })).toBeNull();
  });

  it('replaces what stood between the marks of a page, and nothing else', () => {
    const begin = '<!-- measured: written by `npm run bench -- page` -->';
    const page = `before\n${begin}\nold\n<!-- /measured -->\nafter`;
    const written = withSummary(page, [report]);
    expect(written).toContain('| metad, no tables | 600 | 41.0 | 200 | as metad promises |');
    expect(written).toMatch(/^before\n<!--.*-->\n\n## [^]*\n\n<!-- \/measured -->\nafter$/);
    expect(withSummary(written, [report])).toBe(written);
    expect(withSummary('a page without marks', [report])).toBe('a page without marks');
  });
});
