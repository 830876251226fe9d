import type { SqlSession } from '../postgres/sql-database.js';
import {
  JOIN_VERSION_KEYS,
  recordKey,
  versionKeyValues,
  type ProjectionVersion,
} from '../processor/projection-version.js';

interface ParkedRow {
  readonly projection: string;
  readonly kind: string;
  readonly namespace: string;
  readonly record_key: string;
  readonly is_skipped: boolean;
  readonly reason: string;
}

/**
 * The failure reason for a record change that became a dead letter only because an operator skipped
 * the record's previous change. The `DeadLetterManager` class retries such changes automatically.
 */
export const PREVIOUS_CHANGE_SKIPPED_REASON = 'the change before it was skipped';

/**
 * Reloads the parked records of each version. New changes to a parked record are stored as dead letters
 * instead of being projected. A record is parked in three cases:
 *
 * - The projection's handler has just thrown on a change to the record.
 * - The record's newest dead letter is unresolved. Later changes must wait, to stay in order.
 * - An operator skipped the record's newest dead letter. The record's SQL rows are then out of
 *   date, so the next change cannot be applied to them in the usual way.
 */
export async function loadDeadLetterBlockedRecords(
  session: SqlSession,
  versions: readonly ProjectionVersion[],
): Promise<void> {
  if (versions.length === 0) return;
  const { rows } = await session.run<ParkedRow>({
    text: `SELECT projection, kind, namespace, record_key, reason, state = 'skipped' AS is_skipped
      FROM (SELECT DISTINCT ON (projection, kind, namespace, record_key) *
        FROM projection_dead_letter ${JOIN_VERSION_KEYS}
        ORDER BY projection, kind, namespace, record_key, id DESC) newest
      WHERE state <> 'retried'`,
    values: versionKeyValues(versions),
  });
  for (const { name, parked } of versions) {
    for (const [key, { hasLetter }] of parked) if (hasLetter) parked.delete(key);
    const own = rows.filter(({ projection }) => projection === name);
    for (const { kind, namespace, record_key: key, is_skipped: isSkipped, reason } of own) {
      parked.set(recordKey({ kind, namespace, key }), {
        reason: isSkipped ? PREVIOUS_CHANGE_SKIPPED_REASON : reason,
        hasLetter: !isSkipped,
      });
    }
  }
}
