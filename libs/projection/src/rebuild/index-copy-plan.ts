/**
 * Decides how the indexes that an administrator has added to a live table get onto the table that
 * replaces it.
 *
 * The name of an index is unique in its schema, and the replaced table stays for a rollback. A copy
 * therefore has a *spare name* until the switch, which gives it the name of the original and gives
 * the original a spare name. A spare name follows from the table and the original, so a resumed job
 * finds its copies, and a rollback finds the originals, without any stored state.
 *
 * The copy of a unique index or an exclusion constraint is a plain index, because a constraint
 * rejects no command and would only stop the projection.
 */
import { createHash } from 'node:crypto';
import { quoteIdentifier } from '../table/statements.js';
import type { TableIndex } from './table-indexes.js';

/** An index of the live table that the new table lacks, or has only without its constraint. */
export interface LostIndex {
  readonly name: string;
  /** Creates the index on the new table. It has no name, because that may still be in use. */
  readonly statement: string;
  readonly cause: string;
}

export interface IndexedTable {
  readonly name: string;
  readonly indexes: readonly TableIndex[];
}

interface IndexCopyPlan {
  /** The statements that have yet to run on the new table, each in its own transaction. */
  readonly pending: readonly string[];
  /** The statements with which the switch exchanges the names. */
  readonly renames: readonly string[];
  readonly lost: readonly LostIndex[];
}

const INVALID = 'the index is not valid, because its concurrent build has failed or has not ended';
const CONSTRAINT =
  'the index was copied without its constraint, which would stop the projection at the first row that violates it';

const SPARE_NAME = /^IDX_SPARE_[0-9a-f]{20}$/;

function spareName(table: string, { name, definition }: TableIndex): string {
  const hash = createHash('sha256').update(JSON.stringify([table, name, definition]));
  return `IDX_SPARE_${hash.digest('hex').slice(0, 20)}`;
}

const isConstraining = ({ isUnique, constraint }: TableIndex): boolean =>
  isUnique || constraint !== null;

/** Returns true for an index that a job may drop, because it can make the same one again. */
export const isCopy = (index: TableIndex): boolean =>
  SPARE_NAME.test(index.name) && !isConstraining(index);

export const dropIndexSql = ({ name }: TableIndex): string =>
  `DROP INDEX IF EXISTS ${quoteIdentifier(name)}`;

/**
 * Plans the remaining work for one table.
 *
 * @param live The live table, with at least the indexes that an administrator has added.
 * @param target The table that replaces it, with all of its indexes.
 * @param findFailure Returns why a statement has failed, or null if it may run.
 */
export function planIndexCopies(
  live: IndexedTable,
  target: IndexedTable,
  findFailure: (statement: string) => string | null,
): IndexCopyPlan {
  const creations: string[] = [];
  const renames: string[] = [];
  const lost: LostIndex[] = [];
  const obsolete = new Set(target.indexes.filter(isCopy));
  for (const index of live.indexes) {
    const isAlike = (other: TableIndex): boolean =>
      other.isValid && other.definition === index.definition;
    const lose = (cause: string): void =>
      void lost.push({ name: index.name, statement: recreateSql(target.name, index), cause });
    const hasEqual = target.indexes.some((other) => isAlike(other) && !isCopy(other));
    if (!index.isValid) {
      // A failed REINDEX CONCURRENTLY leaves an invalid duplicate of a valid index.
      if (!hasEqual && !live.indexes.some(isAlike)) lose(INVALID);
      continue;
    }
    const spare = spareName(target.name, index);
    const copy = target.indexes.find(({ name }) => name === spare);
    if (copy) {
      obsolete.delete(copy);
      renames.push(
        renameSql(index.name, spareName(live.name, index)),
        renameSql(spare, index.name),
      );
    } else if (!hasEqual) {
      const statement = copySql(target.name, spare, index);
      const failure = findFailure(statement);
      if (failure === null) creations.push(statement);
      else lose(failure);
      continue;
    }
    const isEnforced = target.indexes.some((other) => isAlike(other) && isConstraining(other));
    if (isConstraining(index) && !isEnforced) lose(CONSTRAINT);
  }
  const drops = [...obsolete].map(dropIndexSql).filter((one) => findFailure(one) === null);
  return { pending: [...drops, ...creations], renames, lost };
}

function copySql(table: string, name: string, { definition, commentSql }: TableIndex): string {
  const index = quoteIdentifier(name);
  const create = `CREATE INDEX ${index} ON ${quoteIdentifier(table)} ${definition}`;
  return commentSql === null ? create : `${create}; COMMENT ON INDEX ${index} IS ${commentSql}`;
}

const recreateSql = (table: string, { isUnique, constraint, definition }: TableIndex): string =>
  constraint === null
    ? `CREATE ${isUnique ? 'UNIQUE ' : ''}INDEX ON ${quoteIdentifier(table)} ${definition}`
    : `ALTER TABLE ${quoteIdentifier(table)} ADD ${constraint}`;

const renameSql = (from: string, to: string): string =>
  `ALTER INDEX IF EXISTS ${quoteIdentifier(from)} RENAME TO ${quoteIdentifier(to)}`;
