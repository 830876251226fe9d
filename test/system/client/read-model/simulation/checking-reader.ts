import { isDeepStrictEqual } from 'node:util';
import type { Client, DatabaseError } from 'pg';
import { parseLogPosition } from '@metad/contract';
import type { Needs } from './disk-models.js';
import type { HistoryOracle, Rows } from './history-oracle.js';

export interface Reading {
  /** The checkpoint of the live tables. */
  readonly position: string;
  readonly rows: Rows;
}

/** One statement sees the tables and their checkpoint as of one moment. */
const READ = `SELECT state::json->>'checkpoint' AS position,
    (SELECT coalesce(json_object_agg(name, steps), '{}') FROM (
      SELECT 'trail ' || id AS name, steps FROM disks_v1.trail UNION ALL
      SELECT 'copy ' || id, steps FROM disks_v1.copy) AS all_rows) AS rows
  FROM disks_v1.metad_state WHERE name = 'live'`;
const POSITION = /^m1\.\S+$/;
const UNDEFINED_TABLE = '42P01';

function covers(position: string, target: string): boolean {
  const reached = parseLogPosition(position).indexes;
  return [...parseLogPosition(target).indexes].every(([one, index]) => reached.get(one) >= index);
}

/** Reads the live tables over a connection that never fails, and checks the invariants on each reading. */
export class CheckingReader {
  latest: Reading | null = null;
  /** True while an activation or an erasure of the namespace allows the tables to lose rows. */
  mayDiscard = false;
  /** For each erased disk, the greatest size that its erased history can have. */
  readonly erasedUpTo = new Map<string, number>();
  /** The earliest of the oracle's beginnings that the tables can have. No job returns to an earlier one. */
  private beginning = 0;
  private queue: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly connection: Client,
    private readonly needs: Needs,
    private readonly oracle: HistoryOracle,
    private readonly report: (violation: string) => void,
  ) {}

  read(): Promise<Reading | null> {
    return (this.queue = this.queue.then(() => this.readAndCheck()));
  }

  /** Checks the tables after `waitFor(write)` has returned. `before` is a reading from before the call. */
  async checkContains(write: string, before: Reading | null): Promise<void> {
    const position = (await this.read())?.position;
    const age = this.oracle.ageOf(write);
    const isContained =
      position !== undefined &&
      (this.oracle.ageOf(position) === age
        ? covers(position, write)
        : this.oracle.ageOf(position) > age &&
          !(before && this.oracle.ageOf(before.position) > age));
    if (!isContained) this.report(`invariant 3: waitFor(${write}) returned at ${position}`);
  }

  private async readAndCheck(): Promise<Reading | null> {
    const before = this.latest;
    const reading: Reading | null = await this.connection.query(READ).then(
      ({ rows }) => rows[0],
      (error: DatabaseError) => (error.code === UNDEFINED_TABLE ? null : Promise.reject(error)),
    );
    if (isDeepStrictEqual(reading, before)) return before;
    const change = `from ${JSON.stringify(before)} to ${JSON.stringify(reading)}`;
    if (reading === null || !POSITION.test(reading.position)) {
      this.report(`invariant 2: the tables are incomplete after going ${change}`);
      return before;
    }
    if (before !== null && this.goesBack(before, reading))
      this.report(`invariant 2: the tables went back in time ${change}`);
    if (before !== null && !this.mayDiscard && this.hasDiscarded(before, reading))
      this.report(`invariant 4: the tables lost rows unasked ${change}`);
    if (
      before !== null &&
      this.oracle.ageOf(before.position) !== this.oracle.ageOf(reading.position)
    )
      this.beginning = 0;
    const expected = this.oracle.rowsAt(this.needs, reading.position).slice(this.beginning);
    const match = expected.findIndex((rows) => isDeepStrictEqual(rows, { ...reading.rows }));
    if (match >= 0) this.beginning += match;
    else this.report(`invariant 1: the tables went ${change}, not to ${JSON.stringify(expected)}`);
    return (this.latest = reading);
  }

  private goesBack(before: Reading, after: Reading): boolean {
    const restores = this.oracle.ageOf(after.position) - this.oracle.ageOf(before.position);
    return restores < 0 || (restores === 0 && !covers(after.position, before.position));
  }

  private hasDiscarded(before: Reading, after: Reading): boolean {
    const stepsOf = ({ rows }: Reading): string[] =>
      Object.entries(rows)
        .filter(([name]) => name.startsWith('trail'))
        .flatMap(([name, steps]) => steps.split(' ').map((step) => `${name.slice(6)} ${step}`));
    const kept = new Set(stepsOf(after));
    if (this.needs === 'records') {
      const isEmptied = kept.size === 0 && stepsOf(before).length > 0;
      return isEmptied && !this.oracle.hasDeletionAfter(before.position);
    }
    return stepsOf(before).some((one) => {
      const [id, step] = one.split(' ');
      return !kept.has(one) && Number(step.slice(1)) > (this.erasedUpTo.get(id) ?? 0);
    });
  }
}
