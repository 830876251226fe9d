/** The two phases in which a rebuild applies log entries. They differ in how long they may wait. */
import type { SqlSession } from '../postgres/sql-database.js';

/**
 * The new tables are filled, and then follow the live tables at the job's rate limit. A rebuild
 * returns to this phase after a failed `switch`, because the log keeps growing.
 */
interface LoadPhase {
  readonly name: 'load';
}

/**
 * The new tables advance to the checkpoints of the live tables, whose writers are blocked. The
 * rebuild therefore ignores the rate limit, waits only briefly for entries, and loads no snapshot.
 */
interface SwitchPhase {
  readonly name: 'switch';
  /** The open transaction that switches the tables. */
  readonly session: SqlSession;
}

export type RebuildPhase = LoadPhase | SwitchPhase;

export const LOAD_PHASE: RebuildPhase = { name: 'load' };
