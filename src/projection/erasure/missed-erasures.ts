import type { ErasureScope } from '@metad/eventsourcing';
import { eraseFromStoppedHistory, logErasure, type ProjectionJobThrottle } from '@metad/projection';
import { hashErasureScope } from '@metad/state-machine';
import type { ProjectionJobDependencies } from '../jobs/jobs-ports.js';
import { listVersionsBehind } from './stored-versions.js';
import { findHistoryTables, findRetainedHistory, pageRangesOf } from './unversioned-copies.js';

type MissedErasurePorts = Pick<
  ProjectionJobDependencies,
  'database' | 'incarnation' | 'processor' | 'partitions' | 'erasures'
>;

/**
 * Carries out the erasures that a stopped history table has missed, before a rebuild takes over or
 * retains its rows. The database may be a copy from before an erasure whose log entry no longer
 * exists. `ErasureCleaner` completes these erasures in the other tables.
 */
export async function applyMissedErasures(
  ports: MissedErasurePorts,
  throttle: ProjectionJobThrottle,
): Promise<void> {
  const { database, incarnation, processor } = ports;
  const live = processor.versions.find(({ name }) => name === 'history');
  if (!live?.fault) return;
  const { rows: checkpoints } = await database.run<{ partition: number; index: number }>({
    text: `SELECT partition, index::float8 FROM projection_checkpoint
      WHERE projection = 'history' AND version = $1`,
    values: [live.version],
  });
  const missed = [];
  for (const partition of ports.partitions()) {
    const reached = checkpoints.find((one) => one.partition === partition)?.index ?? 0;
    for (const erasure of (await ports.erasures?.(partition)) ?? []) {
      if (erasure.index > reached) missed.push({ partition, ...erasure });
    }
  }
  if (missed.length === 0) return;
  const targets = await findTargets(ports, new Set(missed.map(({ hash }) => hash)), throttle);
  for (const { partition, index, hash } of missed) {
    const target = targets.get(hash);
    if (target === undefined) continue;
    await throttle.turn();
    const erasure = { partition, index, target };
    await logErasure(database, incarnation, erasure);
    const behind = await listVersionsBehind(database, incarnation, erasure);
    for (const { projection, version, history: shape, job } of behind) {
      if (shape === null || job !== null) continue;
      const table = { projection, version, shape };
      await eraseFromStoppedHistory(database, incarnation, table, erasure, () => undefined);
    }
  }
}

/** Finds the records and namespaces in the stored history that have the given hashes. */
async function findTargets(
  { database, incarnation }: MissedErasurePorts,
  hashes: ReadonlySet<string>,
  throttle: ProjectionJobThrottle,
): Promise<ReadonlyMap<string, ErasureScope>> {
  const targets = new Map<string, ErasureScope>();
  const retained = await findRetainedHistory(database, incarnation);
  for (const copy of [...(await findHistoryTables(database)), ...retained]) {
    for await (const range of pageRangesOf(database, copy)) {
      await throttle.turn();
      // PostgreSQL computes `hashErasureScope`, so that a large table does not occupy this node.
      const { rows } = await database.run<Required<ErasureScope>>({
        text: `SELECT * FROM (SELECT DISTINCT namespace, scope.kind, scope.key FROM ${copy.table} h,
            LATERAL (VALUES (h.kind, h.record_id), ('', '')) scope (kind, key)
            WHERE h.ctid >= $1::tid AND h.ctid < $2::tid) scopes
          WHERE left(encode(sha256(convert_to(concat_ws(' ', namespace, kind, key), 'UTF8')), 'hex'), 24)
            = ANY($3::text[])`,
        values: [...range, [...hashes]],
      });
      for (const row of rows) {
        targets.set(hashErasureScope(row), row.kind === '' ? { namespace: row.namespace } : row);
      }
    }
  }
  return targets;
}
