// Computes the rows that a model must have from the entries that `MemoryMetad` has applied. It uses
// no watch and no code of the read models.
import { parseLogPosition } from '@metad/contract';
import type { MemoryMetad } from '@metad/client/testing';
import { isCopied, type Needs } from './disk-models.js';

/** The steps of each row, by `trail <id>` or `copy <id>`. */
export type Rows = Record<string, string>;
/** An index for each partition. */
type Cut = ReadonlyMap<number, number>;

interface Incarnation {
  readonly id: string;
  /** The entries that the backup had. */
  readonly start: Cut;
  /** The beginning of the log, and each trim and erasure of the namespace. A replay begins at one of them. */
  readonly beginnings: Cut[];
  /** The entries of all partitions, once a restore has ended the incarnation. */
  entries?: any[];
}

const isWithin = (cut: Cut, entry): boolean => entry.index <= (cut.get(entry.partition) ?? 0);
const diskChangesOf = (entry): any[] => entry.changes.filter(({ kind }) => kind === 'disk');

export class HistoryOracle {
  private readonly incarnations: Incarnation[];

  constructor(private readonly memory: MemoryMetad) {
    this.incarnations = [
      { id: this.double.incarnation, start: new Map(), beginnings: [new Map()] },
    ];
  }

  /** Returns the number of restores before the position. */
  ageOf(position: string): number {
    const { incarnation } = parseLogPosition(position);
    return this.incarnations.findIndex(({ id }) => id === incarnation);
  }

  isRestoredSince(position: string): boolean {
    return this.ageOf(position) < this.incarnations.length - 1;
  }

  /** Records that a trim or an erasure of the namespace has just taken place. */
  markBeginning(): void {
    this.incarnations.at(-1).beginnings.push(this.end);
  }

  /** Returns a function that restores the cluster to the present. */
  backup(): () => Promise<void> {
    const backup = this.memory.backup();
    const beginnings = [...this.incarnations.at(-1).beginnings];
    return async () => {
      this.incarnations.at(-1).entries = this.entriesOf(-1);
      await this.memory.restore(backup);
      this.incarnations.push({
        id: this.double.incarnation,
        start: this.end,
        beginnings: [...beginnings],
      });
    };
  }

  /** Returns the ids of the present records of a kind. */
  idsOf(kind: string): string[] {
    const changes = this.entriesOf(-1).flatMap((entry) => entry.changes);
    const last = new Map(changes.filter((one) => one.kind === kind).map((one) => [one.key, one]));
    return [...last.values()].filter(({ after }) => after !== null).map(({ key }) => key);
  }

  /** Returns the rows at `position` for each beginning up to there, the earliest first. */
  rowsAt(needs: Needs, position: string): Rows[] {
    const age = this.ageOf(position);
    const end = parseLogPosition(position).indexes;
    const all = this.entriesOf(age);
    const entries = all.filter((entry) => isWithin(end, entry));
    if (needs === 'records') return [recordRows(entries, '+')];
    const later = all.filter((entry) => !isWithin(end, entry) && diskChangesOf(entry).length > 0);
    const isPassed = (cut: Cut): boolean => !later.some((entry) => isWithin(cut, entry));
    return this.incarnations[age].beginnings
      .filter(isPassed)
      .map((cut) => historyRows(entries, cut));
  }

  /** Returns true if a disk was deleted after `from`, or in a later incarnation. */
  hasDeletionAfter(from: string): boolean {
    const { indexes } = parseLogPosition(from);
    const age = this.ageOf(from);
    const later = this.incarnations.flatMap(({ start }, at) =>
      at < age
        ? []
        : this.entriesOf(at).filter((one) => !isWithin(at === age ? indexes : start, one)),
    );
    return later.flatMap(diskChangesOf).some(({ after }) => after === null);
  }

  private get double() {
    return this.memory['partitions'];
  }

  private get end(): Cut {
    const { double } = this;
    return new Map(double.partitions().map((one) => [one, double.machine(one).appliedIndex()]));
  }

  private entriesOf(age: number): any[] {
    const { double } = this;
    const { entries } = this.incarnations.at(age);
    return entries ?? double.partitions().flatMap((partition) => double.after(partition));
  }
}

function recordRows(entries: any[], sign: string): Rows {
  const rows: Rows = {};
  for (const { key, after } of entries.flatMap(diskChangesOf)) {
    if (after === null) delete rows[`trail ${key}`];
    else rows[`trail ${key}`] = `${sign}${after.value.gb}`;
  }
  return rows;
}

function historyRows(entries: any[], beginning: Cut): Rows {
  const base = entries.filter((entry) => isWithin(beginning, entry));
  const rows = recordRows(base, '@');
  for (const entry of entries.filter((one) => !isWithin(beginning, one))) {
    if (entry.erased?.kind === 'disk')
      for (const table of ['trail', 'copy']) delete rows[`${table} ${entry.erased.key}`];
    for (const { key, before, after } of diskChangesOf(entry)) {
      const step = after === null ? `-${before.value.gb}` : `+${after.value.gb}`;
      rows[`trail ${key}`] = `${rows[`trail ${key}`] ?? ''} ${step}`.trim();
      if (after !== null && isCopied(after.value.gb)) rows[`copy ${key}`] = rows[`trail ${key}`];
    }
  }
  return rows;
}
