import type { SqlDatabase, SqlSession } from '../postgres/sql-database.js';
import type { RowDigest } from '../table/row-digest.js';
import type { ProjectionCursor } from './checkpoint.js';
import { compareAndSetCheckpoints, lockCheckpoints } from './checkpoint-store.js';

/** Changes stored rows of one partition, and applies the same change to `digest`. */
export type RowAmendment<T> = (session: SqlSession, digest: RowDigest) => Promise<T>;

/** How long an amendment waits for a lock. The table writer is delayed for this long at most. */
const lockMs = 1_000;

/**
 * Changes rows of a live table without moving its log position. The rows and the checkpoint's digest
 * change in one transaction, and the cursor follows after the commit. Rejects with `FencedError` if
 * the stored checkpoint differs from the cursor, or if the table is no longer live.
 */
export async function amendRows<T>(
  { database, incarnation }: { readonly database: SqlDatabase; readonly incarnation: string },
  cursor: ProjectionCursor,
  amendment: RowAmendment<T>,
): Promise<T> {
  const moves = [{ cursor, from: cursor.checkpoint(), to: cursor.checkpoint() }] as const;
  const { digest } = moves[0].to;
  const work = async (session: SqlSession): Promise<T> => {
    await lockCheckpoints(session, moves);
    const result = await amendment(session, digest);
    await compareAndSetCheckpoints(session, incarnation, moves, true);
    return result;
  };
  const result = await database.transaction(work, { lockMs });
  Object.assign(cursor.digest, digest);
  return result;
}
