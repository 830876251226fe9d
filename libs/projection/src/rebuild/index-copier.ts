import { parseJson } from '@metad/foundation';
import { typeOrmRepositoryForSession } from '../postgres/repository.js';
import { classifySqlError, runTogether, type SqlSession } from '../postgres/sql-database.js';
import { describeFailure } from '../processor/delivery.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { tableName, type ProjectionTableDefinition } from '../table/table-shape.js';
import { withSavepoint } from '../views/table-view.js';
import { IndexBuildFailed, type DeferredIndexes } from './deferred-indexes.js';
import {
  dropIndexSql,
  isCopy,
  planIndexCopies,
  type IndexedTable,
  type LostIndex,
} from './index-copy-plan.js';
import { ProjectionVersionEntity } from './projection-version.entity.js';
import type { RebuildPorts } from './rebuild-ports.js';
import { UncommittedIndexError } from './rebuild-writer.js';
import {
  findIndexCreator,
  findOwnIndexes,
  findOwnIndexNames,
  readTableIndexes,
  type TableIndex,
} from './table-indexes.js';
import { SCHEMA_LOCK_TIMEOUT, serializeTableDefinitions } from './version-catalog.js';

/** Number of times that the new tables may reject a row before the job gives up all copies. */
const rejectionsMax = 2;
/** A cause can quote the value of a row, which may be long. */
const causeCharsMax = 500;

/** Encoding the text replaces half a surrogate pair, which `jsonb` would reject. */
const describeCause = (error: unknown): string =>
  Buffer.from(describeFailure(error).slice(0, causeCharsMax)).toString();

/**
 * Gives the new tables of a rebuild or rollback the indexes that an administrator has added to the
 * live tables. `planIndexCopies` has the rules. An index that cannot be copied never fails the job.
 *
 * An index is lost if PostgreSQL rejects its copy, or if it is invalid because `CREATE INDEX
 * CONCURRENTLY` has failed or is still running. A unique index or exclusion constraint is reported
 * as lost too, because its copy is a plain index.
 */
export class IndexCopier {
  /** The indexes that the latest call of `copyAll` could not keep. */
  lost: readonly LostIndex[] = [];
  private renames: readonly string[] = [];
  /** The cause of each failed statement, which this job does not repeat. */
  private readonly failures = new Map<string, string>();
  /** The errors with which the new tables have rejected a row while they had copies. */
  private readonly rejections: string[] = [];
  /** The results of `findOwnIndexes`, by the name of the live table. */
  private readonly ownIndexes = new Map<string, readonly TableIndex[]>();

  constructor(
    private readonly ports: Pick<RebuildPorts, 'database' | 'onTrouble'>,
    private readonly version: ProjectionVersion,
    private readonly indexes: DeferredIndexes,
  ) {}

  /**
   * Creates the absent copies, and drops those whose original is gone. The new tables must have
   * their own indexes. Calls `write` after each statement, and returns true if there was any.
   */
  async copyAll(write: () => Promise<void>): Promise<boolean> {
    for (let hasRun = false; ; hasRun = true) {
      const [statement] = await this.plan();
      if (statement === undefined) {
        // The planner has no statistics on the expressions of an index until the next ANALYZE.
        await this.indexes.analyzeOnce();
        return hasRun;
      }
      try {
        await this.indexes.build(statement);
        this.indexes.outdateStatistics();
      } catch (error) {
        if (!(error instanceof IndexBuildFailed)) throw error;
        this.failures.set(statement, describeCause(error.cause));
      }
      await write();
    }
  }

  /** Gives the copies the names of their originals, in the transaction of the switch. */
  async exchangeNames(session: SqlSession): Promise<void> {
    if (this.renames.length === 0) return;
    const rename = (): Promise<void> =>
      runTogether(session, [SCHEMA_LOCK_TIMEOUT, ...this.renames]);
    await withSavepoint(session, rename, 'renamed').catch((error: unknown) => {
      if (classifySqlError(error) === 'unavailable') throw error;
      const reason = `the indexes that were copied to version ${this.version.version} of ${this.version.name} did not get their original names: ${describeFailure(error)}`;
      this.ports.onTrouble?.(reason, null);
    });
  }

  /**
   * Drops all copies after the new tables have rejected a row, for example because an expression
   * fails on it. Once the row is written, creating the copies again shows which of them is at fault.
   * Returns false if there were none.
   */
  async dropCopies(rejection: unknown): Promise<boolean> {
    if (this.rejections.length === rejectionsMax) return false;
    const { database } = this.ports;
    const drops: string[] = [];
    for (const { name } of this.version.tables)
      drops.push(...(await readTableIndexes(database, name)).filter(isCopy).map(dropIndexSql));
    if (drops.length === 0) return false;
    await runTogether(database, drops);
    this.rejections.push(describeCause(rejection));
    return true;
  }

  /** Compares the live and the new tables, and returns the statements that have yet to run. */
  private async plan(): Promise<readonly string[]> {
    const { database } = this.ports;
    const catalog = await typeOrmRepositoryForSession(database, ProjectionVersionEntity);
    const live = await catalog.findOneBy({ projection: this.version.name, state: 'live' });
    if (live === null || live.version === this.version.version) {
      this.renames = [];
      return [];
    }
    const findFailure = (statement: string): string | null =>
      this.failures.get(statement) ?? this.rejections[rejectionsMax - 1] ?? null;
    const plans = [];
    for (const shape of parseJson(live.shape) as ProjectionTableDefinition[]) {
      const source = await this.readLiveTable(live, shape);
      const name = tableName(shape, this.version.version);
      const target = { name, indexes: await readTableIndexes(database, name) };
      plans.push(planIndexCopies(source, target, findFailure));
    }
    this.renames = plans.flatMap(({ renames }) => renames);
    this.setLost(plans.flatMap(({ lost }) => lost));
    return plans.flatMap(({ pending }) => pending);
  }

  /** Returns a live table without those of metad's own indexes that the new table may lack. */
  private async readLiveTable(
    live: ProjectionVersionEntity,
    shape: ProjectionTableDefinition,
  ): Promise<IndexedTable> {
    const { database } = this.ports;
    const name = tableName(shape, live.version);
    const creator = await findIndexCreator(database, name);
    if (creator !== null) throw new UncommittedIndexError(name, creator);
    const ownNames = await findOwnIndexNames(shape, live.version);
    const indexes = await readTableIndexes(database, name, ownNames);
    // With the same declaration, the new table has an equal of each own index, so none is copied.
    if (indexes.length === 0 || live.shape === serializeTableDefinitions(this.version.definition))
      return { name, indexes };
    const own = this.ownIndexes.get(name) ?? (await findOwnIndexes(database, shape));
    this.ownIndexes.set(name, own);
    const isOwn = ({ definition, isUnique }: TableIndex): boolean =>
      own.some((one) => one.definition === definition && one.isUnique === isUnique);
    return { name, indexes: indexes.filter((one) => !isOwn(one)) };
  }

  /** Logs each loss at once, because a crash after the switch leaves the job without a report. */
  private setLost(lost: readonly LostIndex[]): void {
    for (const { name, statement, cause } of lost) {
      if (this.lost.some((known) => known.name === name && known.cause === cause)) continue;
      const reason = `version ${this.version.version} of ${this.version.name} loses the index ${name}: ${cause}; its statement is ${statement}`;
      this.ports.onTrouble?.(reason, null);
    }
    this.lost = lost;
  }
}
