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
  type VerificationReport,
  listVersionsBehind,
} from '@metad/projection';
import { hashErasureScope, type RememberedErasure } from '@metad/state-machine';
import { incarnationsSharing } from '../history/forked-incarnation.js';
import {
  findLayoutWithMissedErasure,
  hasFormerLayout,
  readTableOrigin,
  type Lineage,
  type TableOrigin,
} from '../history/former-layouts.js';
import type { ProjectionJobDependencies } from '../jobs/jobs-ports.js';
import { endRetainedHistory, RETAINED_HISTORY_TABLE } from '../jobs/retained-history.js';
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

interface SearchedTable {
  readonly table: string;
  /** The SQL expression for the incarnation that wrote a row. */
  readonly writer: string;
}

type SearchPorts = Lineage & Pick<ProjectionJobDependencies, 'database' | 'erasures'>;
type MissedErasurePorts = Omit<ProjectionJobDependencies, 'definitions' | 'sharing'>;

/**
 * Carries out the erasures that a stopped history table has missed, before a rebuild takes over or
 * retains its rows. `ErasureCleaner` completes these erasures in the other tables.
 */
export async function applyMissedErasures(
  ports: MissedErasurePorts,
  throttle: ProjectionJobThrottle,
): Promise<void> {
  const { database, incarnation, processor, source } = ports;
  const live = processor.versions.find(({ name }) => name === 'history');
  if (!live?.fault) return;
  const origin = await readTableOrigin(database, live.version);
  await endUnerasableRows(ports, origin);
  const indexes = hasFormerLayout(ports, origin.incarnation) ? null : origin.indexes;
  const sought: SoughtErasure[] = [];
  for (const partition of ports.partitions()) {
    const reached = indexes?.get(partition) ?? 0;
    const { items, forgottenThrough } = await ports.erasures(partition);
    // A table that has passed an erasure may hold a record that was created again. Its earlier rows
    // are still searched, because a checkpoint from before a restore may belong to a discarded log.
    for (const { hash, index } of items) {
      sought.push({ partition, hash, index, through: reached < index ? Infinity : index });
    }
    const isBehind = (reached > 0 || indexes === null) && reached < forgottenThrough;
    if (isBehind && reached < (await source.lowestCursor(partition))) {
      ports.onTrouble(
        `the history table predates erasures that partition ${partition} no longer remembers, so the rebuild does not take over its rows; they may move to ${RETAINED_HISTORY_TABLE}, so drop that table afterwards or repeat the erasures`,
        null,
      );
    }
  }
  const tables = await findSearchedTables(ports);
  for (const erasure of await findMissedErasures(ports, tables, sought, throttle)) {
    await throttle.turn();
    await logErasure(database, incarnation, erasure);
    const behind = await listVersionsBehind(database, incarnation, erasure);
    for (const { projection, version, history: shape, job } of behind) {
      if (shape === null || job !== null) continue;
      const table = { projection, version, shape };
      const sharing = incarnationsSharing(ports, erasure);
      await eraseFromStoppedHistory(database, sharing, table, erasure, () => undefined);
    }
  }
}

/** Deletes the retained rows that a missed erasure of a former layout may cover. */
async function endUnerasableRows(ports: MissedErasurePorts, origin: TableOrigin): Promise<void> {
  const layout = findLayoutWithMissedErasure(ports, origin);
  const count = layout ? await endRetainedHistory(ports.database, layout) : 0;
  if (count === 0) return;
  ports.onTrouble(
    `${count} rows of ${RETAINED_HISTORY_TABLE} were deleted, because the database has missed an erasure from before the layout was changed`,
    null,
  );
}

async function findSearchedTables(ports: MissedErasurePorts): Promise<readonly SearchedTable[]> {
  const versions = await findHistoryTables(ports.database);
  const retained = await findRetainedHistory(ports.database, ports);
  return [
    ...versions.map(({ table, version }) => ({
      table,
      writer: `(SELECT incarnation FROM projection_checkpoint
        WHERE projection = 'history' AND version = ${version} AND partition = 1)`,
    })),
    ...retained.map(({ table }) => ({ table, writer: 'incarnation' })),
  ];
}

/**
 * Completes the verification of a history table, whose digest cannot show that an erasure was
 * missed. The report names no rows, because it is stored and their keys were erased too.
 */
export async function verifyErasures(
  ports: SearchPorts,
  version: ProjectionVersion,
  report: VerificationReport,
  throttle: ProjectionJobThrottle,
): Promise<VerificationReport> {
  const table = version.tables.find(({ shape }) => isHistoryTable(shape));
  if (version.name !== 'history' || !table) return report;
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
  const tables = [{ table: quoteIdentifier(table.name), writer: `''` }];
  const missed = await findMissedErasures(ports, tables, sought, throttle);
  if (missed.length === 0) return report;
  const partitions = report.partitions.map((finding) => ({
    ...finding,
    equal: finding.equal && !missed.some(({ partition }) => partition === finding.partition),
  }));
  return { ...report, equal: false, partitions, missedErasures: missed.length };
}

/** Returns those of the erasures that have left rows in the given tables, with their targets. */
async function findMissedErasures(
  ports: SearchPorts,
  tables: readonly SearchedTable[],
  sought: readonly SoughtErasure[],
  throttle: ProjectionJobThrottle,
): Promise<readonly Erasure[]> {
  if (sought.length === 0) return [];
  const { database } = ports;
  // A row of a former layout precedes the erasures of every partition.
  const formerWriters = ports.former.filter((one) => hasFormerLayout(ports, one));
  const byTarget = new Map(sought.map((one) => [`${one.partition} ${one.hash}`, one]));
  const byHash = new Map(sought.map((one) => [one.hash, one]));
  const missed = new Map<SoughtErasure, Erasure>();
  for (const { table, writer } of tables) {
    for await (const range of pageRangesOf(database, table)) {
      await throttle.turn();
      // PostgreSQL computes `hashErasureScope`, so that a large table does not occupy this node.
      const { rows } = await database.run<
        Required<ErasureScope> & { partition: PartitionId; first: number; former: boolean }
      >({
        text: `WITH scopes AS MATERIALIZED (
            SELECT partition, namespace, scope.kind, scope.key, min(valid_from_index)::float8 AS first,
              bool_or(${writer} = ANY($4::text[])) AS former
            FROM ${table} h, LATERAL (VALUES (h.kind, h.record_id), ('', '')) scope (kind, key)
            WHERE h.ctid >= $1::tid AND h.ctid < $2::tid GROUP BY 1, 2, 3, 4)
          SELECT * FROM scopes
          WHERE left(encode(sha256(convert_to(concat_ws(' ', namespace, kind, key), 'UTF8')), 'hex'), 24)
            = ANY($3::text[])`,
        values: [...range, [...byHash.keys()], formerWriters],
      });
      for (const { partition, first, former, ...scope } of rows) {
        const hash = hashErasureScope(scope);
        const erasure = former ? byHash.get(hash) : byTarget.get(`${partition} ${hash}`);
        if (erasure === undefined || (!former && first > erasure.through)) continue;
        const target = scope.kind === '' ? { namespace: scope.namespace } : scope;
        missed.set(erasure, { partition: erasure.partition, index: erasure.index, target });
      }
    }
  }
  return [...missed.values()];
}
