import type { World } from './world.js';

export interface CheckpointRow {
  readonly projection: string;
  readonly partition: number;
  readonly index: number;
  readonly term: number;
  readonly digest: string;
  readonly isWhole: boolean;
}

export const isWhole = (rows: readonly CheckpointRow[]) =>
  rows.every((row) => row.isWhole || row.index === 0);
export const rowsOf = (rows: readonly CheckpointRow[], name: string) =>
  rows.filter(({ projection }) => projection === name);
const indexesOf = (rows: readonly CheckpointRow[]) => rows.map(({ index }) => index).join();

/**
 * Answers the statements that a table writer sends for projections without tables.
 * `test/system/projection/whole-tables.long.spec.ts` runs the same writer against PostgreSQL.
 */
export class CheckpointDatabase {
  /** Every state that has been committed, even if it was lost later. */
  readonly states: (readonly CheckpointRow[])[] = [];
  private readonly durable: (readonly CheckpointRow[])[] = [[]];

  constructor(
    private readonly world: World,
    private readonly projections: readonly string[],
  ) {}

  get rows() {
    return this.durable.at(-1)!;
  }

  /** Loses the last commits, as a crash of the database does. */
  loseCommits(count: number) {
    this.durable.length = Math.max(2, this.durable.length - count);
  }

  transaction = <Result>(work: (session: this) => Promise<Result>) => work(this);

  run = async ({ name, text, values = [] }: { name?: string; text: string; values?: any[] }) => {
    await this.world.pause(4);
    const rows = this.execute(name ?? text, values);
    await this.world.pause(4);
    return { rows, count: rows.length };
  };

  private execute(statement: string, values: any[]): object[] {
    if (statement === 'move checkpoints') return this.move(values);
    if (statement.startsWith('INSERT INTO projection_checkpoint')) return this.create(values);
    if (statement.startsWith('WITH versions')) return this.copyMarks();
    if (statement.includes('AS "isWhole"')) {
      return this.projections.map((projection) => {
        const rows = rowsOf(this.rows, projection);
        const indexes = rows.reduce((sum, { index }) => sum + index, 0);
        return { projection, version: 1, indexes, isWhole: isWhole(rows) };
      });
    }
    const wanted =
      statement === 'read cursors'
        ? this.rows.filter(({ partition }) => values[2].includes(partition))
        : this.rows.filter(
            ({ projection }) =>
              statement.includes('FROM projection_checkpoint') && values[0].includes(projection),
          );
    return wanted.map((row) => ({ ...row, log_time: 0, row_count: 0, incarnation: 'abc' }));
  }

  private create([projections, , partitions, , digest]: any[]) {
    if (this.rows.length > 0) return [];
    const empty = { index: 0, term: 0, digest, isWhole: false };
    return this.commit(
      projections.flatMap((projection) =>
        partitions.map((partition) => ({ ...empty, projection, partition })),
      ),
    );
  }

  /** The writer rolls back unless every comparison succeeds. */
  private move([, projections, , partitions, from, , to, terms, , , , , marks]: any[]) {
    const moved: object[] = [];
    const rows = this.rows.map((row) => {
      const at = projections.findIndex(
        (name, place) => name === row.projection && partitions[place] === row.partition,
      );
      if (from[at] !== row.index) return row;
      moved.push(row);
      return { ...row, index: to[at], term: terms[at], isWhole: marks[at] ?? row.isWhole };
    });
    if (moved.length === projections.length) this.commit(rows);
    else this.world.count('conflict between writers');
    return moved;
  }

  private copyMarks() {
    const versions = this.projections.map((name) => rowsOf(this.rows, name));
    const cuts = versions.filter(isWhole).map(indexesOf);
    const isCut = (name: string) => cuts.includes(indexesOf(rowsOf(this.rows, name)));
    return this.commit(
      this.rows.map((row) => (isCut(row.projection) ? { ...row, isWhole: true } : row)),
    );
  }

  private commit(rows: readonly CheckpointRow[]) {
    this.durable.push(rows);
    this.states.push(rows);
    return [];
  }
}
