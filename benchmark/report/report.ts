import { medianThroughputRatio } from '../load/rounds.js';
import type { Measured } from '../load/rounds.js';
import type { PeerName } from '../peers/peer.js';
import type { Machine } from './machine.js';

/** The result of a comparison, as stored in `benchmark/results/<what>.json`. */
export interface Report {
  readonly what: string;
  readonly machine: Machine;
  readonly sides: readonly ReportSide[];
  readonly rows: readonly ReportRow[];
}

export interface ReportSide {
  readonly label: string;
  readonly peer: PeerName;
  readonly version: string;
  readonly guarantees: { readonly put: string; readonly get: string };
}

export interface ReportRow {
  readonly load: string;
  readonly sides: Readonly<Record<string, Measured>>;
}

/** The result of a benchmark that produces individual figures instead of a comparison. */
export interface FigureReport {
  readonly what: string;
  readonly machine: Machine;
  /** One sentence that describes the method. */
  readonly note: string;
  readonly rows: readonly Figure[];
}

export interface Figure {
  readonly name: string;
  readonly unit: string;
  readonly value: number;
}

/** Splits the labels of the sides into metad's configurations and the other stores. */
function partiesOf({ sides }: Report): Record<'ours' | 'theirs', readonly string[]> {
  const labelled = (isOurs: boolean): string[] =>
    sides.filter(({ peer }) => (peer === 'metad') === isOurs).map(({ label }) => label);
  return { ours: labelled(true), theirs: labelled(false) };
}

/** The median per-round ratio of side `a`'s rate to side `b`'s, with two decimal places. */
export const ratioOf = ({ sides }: ReportRow, a: string, b: string): string =>
  medianThroughputRatio(sides[a], sides[b]).toFixed(2);

/**
 * The line that scripts read: `commands@256 metad/etcd 1.23 metad/zookeeper 0.98 tables/etcd 0.71`.
 * Returns null when no other store was measured.
 */
export function ratioLine(report: Report): string | null {
  const { theirs } = partiesOf(report);
  const row = report.rows.find(({ load }) => load === 'commands@256');
  if (!row || !theirs[0]) return null;
  const pairs = [...theirs.map((label) => ['metad', label]), ['tables', theirs[0]]];
  const ratios = pairs.map(([a = '', b = '']) => `${a}/${b} ${ratioOf(row, a, b)}`);
  return [row.load, ...ratios].join(' ');
}
