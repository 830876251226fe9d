// Finds out whether the commands explain a reading. Tables either go on from the previous reading, or are rebuilt.
import { isDeepStrictEqual } from 'node:util';
import { parseLogPosition, type ReadModelGap } from '@metad/contract';
import type { CommandOracle, Part } from './command-oracle.js';
import type { Needs } from './disk-models.js';
import { followedRows, handledEffectsOf, snapshotRows, type Rows } from './expected-rows.js';

export interface Reading {
  /** The checkpoint of the live tables. */
  readonly position: string;
  readonly rows: Rows;
  readonly gap: ReadModelGap | null;
  readonly isLost: boolean;
  readonly isErased: boolean;
}

/** What the tables have of one partition. */
interface Share {
  readonly rows: Rows;
  /** The number of the last part that they have received, skipped or left in a gap. */
  readonly passed: number;
  /** The last part that has changed them since any gap. No restore may lose it unnoticed. */
  readonly last: Part | undefined;
}

export interface Explanation {
  readonly shares: ReadonlyMap<number, Share>;
  /** The earliest of the log's beginnings that the tables can have. No job returns to an earlier one. */
  readonly beginning: number;
}

const isHandled = (part: Part): boolean => handledEffectsOf(part).length > 0;

const isInGap = ({ time }: Part, { since, until }: ReadModelGap): boolean =>
  (since ?? time) <= time && time <= until;

/**
 * Tables that lag behind an erasure miss the erased events. The rows of those disks can therefore be
 * anything until the tables have handled the erasure, but all other rows must be right.
 */
function findShareWithErasedRows(
  candidates: Share[],
  rows: Rows,
  awaitsErasure: (id: string) => boolean,
): Share | undefined {
  const others = (all: Rows): Rows =>
    Object.fromEntries(Object.entries(all).filter(([name]) => !awaitsErasure(name.split(' ')[1])));
  const share = candidates.find((one) => isDeepStrictEqual(others(one.rows), others(rows)));
  return share && { ...share, rows, last: undefined };
}

export class RowExplainer {
  /** The rows that the latest call would have accepted, by partition. */
  tried: string[] = [];

  constructor(
    private readonly needs: Needs,
    private readonly oracle: CommandOracle,
  ) {}

  /** `gap` is set if the operator may have resumed the model since `before`. Returns null for wrong rows. */
  explain(
    reading: Reading,
    before: Explanation | null,
    gap: ReadModelGap | null,
  ): Explanation | null {
    this.tried = [];
    const { beginnings } = this.oracle.logOf(reading.position);
    const earliest = before?.beginning ?? 0;
    if (before !== null && this.needs === 'history') {
      const shares = this.match(reading, (partition, parts, received) =>
        this.follow(before.shares.get(partition), parts, received, gap),
      );
      if (shares !== null) return { shares, beginning: earliest };
    }
    const usable = this.needs === 'history' ? beginnings.filter((one) => one >= earliest) : [0];
    for (const beginning of usable) {
      const shares = this.match(reading, (_partition, parts, received) =>
        this.rebuild(beginning, parts, received),
      );
      if (shares !== null) return { shares, beginning };
    }
    return null;
  }

  /** Returns, for each partition, the first of its candidates that has the reading's rows. */
  private match(
    { position, rows, isErased }: Reading,
    candidatesOf: (partition: number, parts: Part[], received: Part[]) => Share[],
  ): Map<number, Share> | null {
    const shares = new Map<number, Share>();
    for (const [partition, index] of parseLogPosition(position).indexes) {
      const parts = this.oracle.logOf(position).parts.filter((one) => one.partition === partition);
      const isOwn = ([name]: string[]) => this.oracle.partitionOf(name.split(' ')[1]) === partition;
      const own = Object.fromEntries(Object.entries(rows).filter(isOwn));
      // A position among the entries of one command may or may not contain its part.
      const candidates = [
        ...candidatesOf(
          partition,
          parts,
          parts.filter(({ to }) => to <= index),
        ),
        ...candidatesOf(
          partition,
          parts,
          parts.filter(({ from }) => from < index),
        ),
      ];
      const erasedThrough = this.oracle.logOf(position).erasedThrough.get(partition) ?? 0;
      const awaitsErasure = (id: string): boolean =>
        isErased ||
        index < erasedThrough ||
        parts.some(
          ({ to, effects }) =>
            to > index && effects.some((one) => one.type === 'erase' && one.id === id),
        );
      const share =
        candidates.find((one) => isDeepStrictEqual(one.rows, own)) ??
        findShareWithErasedRows(candidates, own, awaitsErasure);
      if (share === undefined) {
        this.tried.push(
          ...new Set(candidates.map((one) => `${partition}: ${JSON.stringify(one.rows)}`)),
        );
        return null;
      }
      shares.set(partition, share);
    }
    return shares;
  }

  private follow(
    before: Share,
    parts: Part[],
    received: Part[],
    gap: ReadModelGap | null,
  ): Share[] {
    const isLost = before.last !== undefined && !parts.includes(before.last);
    if (isLost && gap?.hasLostEvents !== true) return [];
    const pending = received.filter(({ number }) => number > before.passed);
    const passed = pending.at(-1)?.number ?? before.passed;
    const candidates: Share[] = [];
    for (let omitted = 0; ; omitted += 1) {
      const rest = pending.slice(omitted);
      const last = rest.findLast(isHandled) ?? (isLost ? undefined : before.last);
      candidates.push({ rows: followedRows(before.rows, rest), passed, last });
      if (gap === null || rest.length === 0 || !isInGap(rest[0], gap)) return candidates;
    }
  }

  private rebuild(beginning: number, parts: Part[], received: Part[]): Share[] {
    const base =
      this.needs === 'records' ? received : parts.filter((one) => one.number <= beginning);
    if (base.length > received.length) return [];
    const rest = received.slice(base.length);
    const rows = followedRows(snapshotRows(this.needs, base), rest);
    return [{ rows, passed: received.at(-1)?.number ?? 0, last: rest.findLast(isHandled) }];
  }
}
