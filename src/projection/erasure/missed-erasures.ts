import type { ErasureScope } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import {
  eraseFromStoppedHistory,
  isHistoryTable,
  logErasure,
  quoteIdentifier,
  type Erasure,
  type ProjectionJobThrottle,
  type ProjectionVersion,
  type SqlDatabase,
  type VerificationReport,
} from '@metad/projection';
import { hashErasureScope, type RememberedErasure } from '@metad/state-machine';
import type { ProjectionJobDependencies } from '../jobs/jobs-ports.js';
import { RETAINED_HISTORY_TABLE } from '../jobs/retained-history.js';
import { listVersionsBehind } from './stored-versions.js';
import { findHistoryTables, findRetainedHistory, pageRangesOf } from './unversioned-copies.js';

/*
 * The database may be a copy from before an erasure whose log entry no longer exists. These
 * functions compare the stored history with the erasures that the partitions remember.
 */

interface SoughtErasure extends RememberedErasure {
  readonly partition: PartitionId;
  /** Rows of the target up to this log index show that a table has missed the erasure. */
  readonly through: number;
}

/**
 * Carries out the erasures that a stopped history table has missed, before a rebuild takes over or
 * retains its rows. `ErasureCleaner` completes these erasures in the other tables.
 */
export async function applyMissedErasures(
  ports: Omit<ProjectionJobDependencies, 'former' | 'definitions' | 'sharing'>,
  throttle: ProjectionJobThrottle,
): Promise<void> {
  const { database, incarnation, processor, source } = ports;
  const live = processor.versions.find(({ name }) => name === 'history');
  if (!live?.fault || !ports.erasures) return;
  const { rows: checkpoints } = await database.run<{ partition: number; index: number }>({
    text: `SELECT partition, index::float8 FROM projection_checkpoint
      WHERE projection = 'history' AND version = $1`,
    values: [live.version],
  });
  const sought: SoughtErasure[] = [];
  for (const partition of ports.partitions()) {
    const reached = checkpoints.find((one) => one.partition === partition)?.index ?? 0;
    const { items, forgottenThrough } = await ports.erasures(partition);
    // A table that has passed an erasure may hold a record that was created again. Its earlier rows
    // are still searched, because a checkpoint from before a restore may belong to a discarded log.
    for (const { hash, index } of items) {
      sought.push({ partition, hash, index, through: reached < index ? Infinity : index });
    }
    const isBehind = reached > 0 && reached < forgottenThrough;
    if (isBehind && reached < (await source.lowestCursor(partition))) {
      ports.onTrouble(
        `the history table predates erasures that partition ${partition} no longer remembers, so the rebuild does not take over its rows; they may move to ${RETAINED_HISTORY_TABLE}, so drop that table afterwards or repeat the erasures`,
        null,
      );
    }
  }
  const retained = await findRetainedHistory(database, incarnation);
  const tables = [...(await findHistoryTables(database)), ...retained].map(({ table }) => table);
  for (const erasure of await findMissedErasures(database, tables, sought, throttle)) {
    await throttle.turn();
    await logErasure(database, incarnation, erasure);
    const behind = await listVersionsBehind(database, incarnation, erasure);
    for (const { projection, version, history: shape, job } of behind) {
      if (shape === null || job !== null) continue;
      const table = { projection, version, shape };
      await eraseFromStoppedHistory(database, incarnation, table, erasure, () => undefined);
    }
  }
}

/**
 * Completes the verification of a history table, whose digest cannot show that an erasure was
 * missed. The report names no rows, because it is stored and their keys were erased too.
 */
export async function verifyErasures(
  ports: Pick<ProjectionJobDependencies, 'database' | 'erasures'>,
  version: ProjectionVersion,
  report: VerificationReport,
  throttle: ProjectionJobThrottle,
): Promise<VerificationReport> {
  const table = version.tables.find(({ shape }) => isHistoryTable(shape));
  if (version.name !== 'history' || !table || !ports.erasures) return report;
  const sought: SoughtErasure[] = [];
  for (const { partition, index: reached } of report.partitions) {
    // Damaged rows can name a partition that does not exist. Such rows have no checkpoint.
    if (reached === 0) continue;
    for (const { hash, index } of (await ports.erasures(partition)).items) {
      // A table that follows the log has yet to carry out the later erasures.
      if (index <= reached || version.fault)
        sought.push({ partition, hash, index, through: index });
    }
  }
  const tables = [quoteIdentifier(table.name)];
  const missed = await findMissedErasures(ports.database, tables, sought, throttle);
  if (missed.length === 0) return report;
  const partitions = report.partitions.map((finding) => ({
    ...finding,
    equal: finding.equal && !missed.some(({ partition }) => partition === finding.partition),
  }));
  return { ...report, equal: false, partitions, missedErasures: missed.length };
}

/** Returns those of the erasures that have left rows in the given tables, with their targets. */
async function findMissedErasures(
  database: SqlDatabase,
  tables: readonly string[],
  sought: readonly SoughtErasure[],
  throttle: ProjectionJobThrottle,
): Promise<readonly Erasure[]> {
  if (sought.length === 0) return [];
  const byTarget = new Map(sought.map((one) => [`${one.partition} ${one.hash}`, one]));
  const hashes = [...new Set(sought.map(({ hash }) => hash))];
  const missed = new Map<SoughtErasure, Erasure>();
  for (const table of tables) {
    for await (const range of pageRangesOf(database, table)) {
      await throttle.turn();
      // PostgreSQL computes `hashErasureScope`, so that a large table does not occupy this node.
      const { rows } = await database.run<
        Required<ErasureScope> & { partition: PartitionId; first: number }
      >({
        text: `WITH scopes AS MATERIALIZED (
            SELECT partition, namespace, scope.kind, scope.key, min(valid_from_index)::float8 AS first
            FROM ${table} h, LATERAL (VALUES (h.kind, h.record_id), ('', '')) scope (kind, key)
            WHERE h.ctid >= $1::tid AND h.ctid < $2::tid GROUP BY 1, 2, 3, 4)
          SELECT * FROM scopes
          WHERE left(encode(sha256(convert_to(concat_ws(' ', namespace, kind, key), 'UTF8')), 'hex'), 24)
            = ANY($3::text[])`,
        values: [...range, hashes],
      });
      for (const { partition, first, ...scope } of rows) {
        const erasure = byTarget.get(`${partition} ${hashErasureScope(scope)}`);
        if (erasure === undefined || first > erasure.through) continue;
        const target = scope.kind === '' ? { namespace: scope.namespace } : scope;
        missed.set(erasure, { partition, index: erasure.index, target });
      }
    }
  }
  return [...missed.values()];
}
