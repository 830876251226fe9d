import type { Clock } from '@metad/foundation';
import { sqlStateOf, type SqlDatabase } from '../postgres/sql-database.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { quoteIdentifier } from '../table/statements.js';

/** The share of dead rows at which a trimmed table is vacuumed. PostgreSQL's default is 0.2. */
const deadShare = 0.05;
/** The share of rows that trims must delete between two visits of autovacuum to justify a VACUUM. */
const urgentShare = 0.1;
const urgentRowsMin = 1_000;
/** The default of PostgreSQL's `autovacuum_naptime`. */
const autovacuumIntervalMs = 60_000;
/** The SQLSTATE codes for a missing privilege, and for a pooler that wraps VACUUM in a transaction. */
const LEFT_TO_AUTOVACUUM = new Set(['42501', '25001']);

/**
 * Makes PostgreSQL reuse the space of trimmed history rows. Autovacuum normally does so, with a
 * lower threshold than its default. It visits a table at most once a minute, so a table that turns
 * over faster is vacuumed directly.
 */
export class HistoryVacuum {
  private readonly configured = new WeakSet<ProjectionVersion>();
  private deleted = 0;
  private countedSince = -Infinity;

  constructor(private readonly ports: { readonly database: SqlDatabase; readonly clock: Clock }) {}

  /** Called after a round of trims has deleted `rows` rows from the live history table. */
  async trimmed(live: ProjectionVersion, rows: number): Promise<void> {
    const table = quoteIdentifier(live.tables[0]?.name ?? '');
    const now = this.ports.clock.monotonic();
    if (now - this.countedSince > autovacuumIntervalMs) this.restartCount(now);
    this.deleted += rows;
    if (!this.configured.has(live)) {
      this.configured.add(live);
      await this.run(`ALTER TABLE ${table} SET (autovacuum_vacuum_scale_factor = ${deadShare})`);
    }
    const stored = [...live.cursors.values()].reduce((sum, { digest }) => sum + digest.rows, 0);
    if (this.deleted < Math.max(urgentRowsMin, stored * urgentShare)) return;
    this.restartCount(now);
    // Truncating the table's file would need a lock that blocks queries.
    await this.run(`VACUUM (SKIP_LOCKED, TRUNCATE false) ${table}`);
  }

  private restartCount(now: number): void {
    this.deleted = 0;
    this.countedSince = now;
  }

  private async run(text: string): Promise<void> {
    try {
      await this.ports.database.run({ text });
    } catch (error) {
      if (!LEFT_TO_AUTOVACUUM.has(sqlStateOf(error) ?? '')) throw error;
    }
  }
}
