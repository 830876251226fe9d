import type { SqlSession } from '../postgres/sql-database.js';
import { recordKey, type ProjectionVersion } from '../processor/projection-version.js';

interface ParkedRow {
  readonly kind: string;
  readonly namespace: string;
  readonly record_key: string;
  readonly is_skipped: boolean;
  readonly reason: string;
}

/**
 * The stored reason of a dead letter that waits only because the previous change was skipped.
 * `DeadLetters` retries such letters automatically.
 */
export const PREVIOUS_CHANGE_SKIPPED_REASON = 'the change before it was skipped';

/**
 * Reloads the set of parked records: those whose newest dead letter was not retried, and those
 * whose handler has just failed. After a waiting letter, later changes must queue to keep their
 * order. After a skipped letter, the rows do not match the state that the next change expects.
 */
export async function loadParkedRecords(
  session: SqlSession,
  version: ProjectionVersion,
): Promise<void> {
  const { rows } = await session.run<ParkedRow>({
    text: `SELECT kind, namespace, record_key, reason, state = 'skipped' AS is_skipped FROM (
        SELECT DISTINCT ON (kind, namespace, record_key) * FROM projection_dead_letter
        WHERE projection = $1 AND version = $2
        ORDER BY kind, namespace, record_key, id DESC) newest
      WHERE state <> 'retried'`,
    values: [version.name, version.version],
  });
  for (const [key, { hasLetter }] of version.parked) if (hasLetter) version.parked.delete(key);
  for (const { kind, namespace, record_key: key, is_skipped: isSkipped, reason } of rows) {
    const parked = {
      reason: isSkipped ? PREVIOUS_CHANGE_SKIPPED_REASON : reason,
      hasLetter: !isSkipped,
    };
    version.parked.set(recordKey({ kind, namespace, key }), parked);
  }
}
