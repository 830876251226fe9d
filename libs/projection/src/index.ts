/**
 * The projection engine. It turns committed log entries into rows in PostgreSQL, and rebuilds and
 * verifies those rows. `OrderedProcessor` is the main loop.
 *
 * Invariants:
 * - Rows and their checkpoint are committed in one transaction, so no entry is applied twice.
 * - Checkpoints move by compare-and-set, so only one of several concurrent writers succeeds.
 * - Handlers are deterministic, so a rebuild produces the same rows and the same digest.
 * - A change whose handler throws is never skipped silently.
 */
export { rowKeyOf } from './table/table-shape.js';
export { SQL_JOIN_TO_MAKE_VIEW_READ_ONLY } from './table/table-view.js';
export type { TableShape, Column, ColumnType, ColumnValue, Row } from './table/table-shape.js';
export type {
  ProjectionHandler,
  ProjectionDefinition,
  FailurePolicy,
  RowSink,
} from './handler/projection-handler.js';
export {
  handledEventsOf,
  isProjection,
  Projection,
  getProjectionDefinition,
} from './handler/projection.decorator.js';
export { directProjectionEventBus, ProjectionDispatch } from './handler/projection-dispatch.js';
export type { ProjectionEventBus } from './handler/projection-dispatch.js';
export { RecordProjection } from './handler/record-projection.js';
export { ProjectionRegistry, sortAndValidateProjections } from './handler/projection-registry.js';
export type { EntrySource } from './processor/entry-source.js';
export type { TableSyncNotification, TableSyncNotifier } from './shared/table-hints.js';
export { OrderedProcessor } from './processor/processor.js';
export { ProjectionVersion } from './processor/projection-version.js';
export { PendingTableDeclaration } from './processor/pending-table-declaration.js';
export type { ProjectionFault } from './processor/projection-version.js';
export { backOffDelay, describeFailure } from './processor/delivery.js';
export { startFreshnessReporting } from './checkpoint/freshness.js';
export { DatabaseWentBack } from './checkpoint/checkpoint.js';
export { classifyTableError } from './processor/batch-writer.js';
export { classifySqlError, sqlStateOf } from './postgres/sql-database.js';
export type { SqlDatabase, SqlSession, SqlResult, Statement } from './postgres/sql-database.js';
export { repositoryOf } from './postgres/repository.js';
export {
  bigintToNumberTransformer,
  currentDatabaseTimeSql,
  createColumnReadTransformer,
} from './postgres/columns.js';
export { PreparedStatementNames } from './postgres/statement-names.js';
export { PgDatabase, clientTimeoutOptions, resolveDatabaseUrl } from './postgres/pg-database.js';
export type { PgDatabaseOptions } from './postgres/pg-database.js';
export { RebuildRun, VerificationFailed } from './rebuild/rebuild-run.js';
export type { RebuildSource, RebuildOptions } from './rebuild/rebuild-run.js';
export { JobEntity } from './rebuild/job.entity.js';
export type { JobKind, JobOptions, JobState } from './rebuild/job.entity.js';
export { VersionEntity } from './rebuild/version.entity.js';
export { JobThrottle, RunCancelled, RunSuspended } from './rebuild/job-throttle.js';
export { verifyProjectionVersion } from './rebuild/verification.js';
export type { VerificationReport, RecordsAtIndex } from './rebuild/verification.js';
export {
  listProjectionVersions,
  createProjectionVersion,
  dropProjectionVersion,
  dropUnknownProjections,
  areProjectionTablesWritable,
  openLiveProjectionVersions,
  serializeTableShapes,
} from './rebuild/version-catalog.js';
export { DeadLetters } from './dead-letter/dead-letters.js';
export type { StoredDeadLetter } from './dead-letter/dead-letters.js';
export { quoteIdentifier, upsertStatement } from './table/statements.js';
export { encodeBinaryArray } from './postgres/binary-array.js';
export type { PgArrayElementType } from './postgres/binary-array.js';
