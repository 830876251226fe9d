import { isDeepStrictEqual } from 'node:util';
import type { Client, DatabaseError } from 'pg';
import type { ReadModelError } from '@metad/client/read-model';
import { parseLogPosition } from '@metad/contract';
import type { CommandOracle } from './command-oracle.js';
import { saveMoment } from './database-moments.js';
import { firstPrice, NO_PRICE, type Needs } from './disk-models.js';
import { RowExplainer, type Explanation, type Reading } from './row-explanations.js';

/** One statement sees the tables and their checkpoint as of one moment. */
const READ = `SELECT state::json->>'checkpoint' AS position, state::json->'gap' AS gap,
    state::json->>'lost' IS NOT NULL AS "isLost", state::json->'isErased' AS "isErased",
    (SELECT coalesce(json_object_agg(name, steps), '{}') FROM (
      SELECT 'trail ' || id AS name, steps FROM disks_v1.trail UNION ALL
      SELECT 'slot ' || id, slot::text FROM disks_v1.trail WHERE slot IS NOT NULL UNION ALL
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
  /** True while the operator may have resumed the model. */
  mayResume = false;
  /** For each erased disk, the greatest size that its erased history can have. */
  readonly erasedUpTo = new Map<string, number>();
  private explanation: Explanation | null = null;
  private readonly explainer: RowExplainer;
  private discards = 0;
  private queue: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly connection: Client,
    private readonly needs: Needs,
    private readonly oracle: CommandOracle,
    private readonly report: (violation: string) => void,
  ) {
    this.explainer = new RowExplainer(needs, oracle);
  }

  read(): Promise<Reading | null> {
    return this.inTurn(() => this.readAndCheck());
  }

  /** Returns a function that takes the database, and what this reader knows of it, back to the present. */
  async saveMoment(): Promise<() => Promise<void>> {
    let known;
    const sql = await this.inTurn(() =>
      saveMoment(this.connection, async () => {
        // The tables may not exist yet, and that error must not end the transaction.
        await this.connection.query('SAVEPOINT reading');
        const latest = await this.readAndCheck();
        await this.connection.query('ROLLBACK TO SAVEPOINT reading');
        known = { latest, explanation: this.explanation };
      }),
    );
    const discards = this.discards;
    const { mayDiscard } = this;
    return () =>
      this.inTurn(async () => {
        await this.connection.query(sql);
        Object.assign(this, known);
        // The state may hold an activation, and the log an erasure of the namespace.
        this.mayDiscard ||= mayDiscard || this.discards > discards;
      });
  }

  /** Returns the failures of the handlers in both sets of tables. */
  async readFailures(): Promise<ReadModelError[]> {
    const sql = `SELECT state::json->'failure' AS failure FROM disks_v1.metad_state`;
    const { rows } = await this.inTurn(() => this.connection.query(sql));
    return rows.flatMap(({ failure }) => failure ?? []);
  }

  allowDiscarding(): void {
    this.mayDiscard = true;
    this.discards += 1;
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

  private inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.queue.then(work);
    this.queue = result;
    return result;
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
    const explanation = this.explain(reading, before);
    if (explanation === null)
      this.report(
        `invariant 1: the tables went ${change}, not to ${this.explainer.tried.join(' or ')}`,
      );
    this.explanation = explanation;
    return (this.latest = reading);
  }

  private explain(reading: Reading, before: Reading | null): Explanation | null {
    const { explanation, oracle } = this;
    const isRestored = before && oracle.ageOf(before.position) !== oracle.ageOf(reading.position);
    const isResumed = this.mayResume && !isDeepStrictEqual(reading.gap, before?.gap);
    // A `records` model gets a new field with its next rebuild, which `settle` checks.
    const rows = Object.entries(reading.rows).map(([name, text]) => [
      name,
      text.replace(NO_PRICE, () => `$${firstPrice}`),
    ]);
    return this.explainer.explain(
      { ...reading, rows: Object.fromEntries(rows) },
      explanation && isRestored ? { ...explanation, beginning: 0 } : explanation,
      isResumed ? reading.gap : null,
    );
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
      return !kept.has(one) && Number.parseInt(step.slice(1)) > (this.erasedUpTo.get(id) ?? 0);
    });
  }
}
