import { median } from '../../load/rounds.js';
import type { Builds } from './builds.js';

/** The values that one round measured. */
export type Round = Readonly<Record<keyof Builds, number>>;

export interface Heading {
  readonly name: string;
  /** What was measured, such as "median latency". */
  readonly quantity: string;
  readonly unit: string;
}

/** Returns a line with the median of the per-round ratios, its uncertainty, and the median of each build. */
export function summarize({ name, quantity, unit }: Heading, rounds: readonly Round[]): string {
  const ratios = rounds.map(({ current, baseline }) => current / baseline);
  const medianOf = (build: keyof Builds): number =>
    rounded(median(rounds.map((one) => one[build])));
  return (
    `${name}: ${rounded(median(ratios))} times the baseline's ${quantity} (${intervalOfMedian(ratios)}), ` +
    `${medianOf('current')} ${unit} against ${medianOf('baseline')}`
  );
}

/**
 * Describes the 95% confidence interval of a median. The number of values below the true median has
 * a binomial distribution, which this function approximates with a normal one.
 */
function intervalOfMedian(values: readonly number[]): string {
  const sorted = [...values].sort((one, other) => one - other);
  const rank = Math.floor((sorted.length + 1 - 1.96 * Math.sqrt(sorted.length)) / 2);
  if (rank < 1) return 'too few rounds for an interval';
  return `95% interval ${rounded(sorted[rank - 1]!)} to ${rounded(sorted.at(-rank)!)}`;
}

export const rounded = (value: number): number => Number(value.toFixed(value < 100 ? 2 : 0));
