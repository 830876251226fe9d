import { typeOrmRepositoryForSession, type SqlSession } from '@metad/projection';
import type { Repository } from 'typeorm';
import { CREATE_EVENT_CURSOR_TABLE_SQL } from '../projection/schema/event-cursor-table.js';
import { EventCursorEntity } from './event-cursor.entity.js';

/** How long a node may deliver a partition's events without renewing its lease on the cursor. */
export const eventDeliveryCursorLeaseMs = 6_000;

const leaseEnd = (): string =>
  `clock_timestamp() + interval '${eventDeliveryCursorLeaseMs} milliseconds'`;

/**
 * Lets one node read, lease and advance the event delivery cursors in PostgreSQL. A cursor is the
 * last log index of a partition whose events the application has handled.
 */
export class EventCursors {
  private constructor(
    private readonly repository: Repository<EventCursorEntity>,
    private readonly incarnation: string,
    private readonly node: string,
  ) {}

  static async open(
    database: SqlSession,
    incarnation: string,
    node: string,
  ): Promise<EventCursors> {
    // `CREATE TABLE IF NOT EXISTS` needs the CREATE privilege even if the table exists.
    const missing = await database.run({
      text: "SELECT 1 WHERE to_regclass('_event_cursor') IS NULL",
    });
    if (missing.rows.length > 0) await database.run({ text: CREATE_EVENT_CURSOR_TABLE_SQL });
    return new EventCursors(
      await typeOrmRepositoryForSession(database, EventCursorEntity),
      incarnation,
      node,
    );
  }

  /** Returns the stored cursors of all partitions. */
  list(): Promise<EventCursorEntity[]> {
    return this.repository.findBy({ incarnation: this.incarnation });
  }

  /**
   * Takes the lease on a partition's cursor and returns its index, or null if another node holds
   * the lease. A cursor that does not exist yet is created at `initialIndex`, unless that is null.
   */
  async acquire(partition: number, initialIndex: number | null): Promise<number | null> {
    const index = await this.lease(partition);
    if (index !== null || initialIndex === null) return index;
    const cursor = { incarnation: this.incarnation, partition, index: initialIndex };
    await this.repository.createQueryBuilder().insert().values(cursor).orIgnore().execute();
    return this.lease(partition);
  }

  /**
   * Saves the cursor's index and extends this node's lease on the cursor. Returns false if another
   * node has taken over the lease.
   */
  async renew(partition: number, index: number): Promise<boolean> {
    const held = { incarnation: this.incarnation, partition, holder: this.node };
    const { affected } = await this.repository.update(held, { index, heldUntil: leaseEnd });
    return affected === 1;
  }

  /** Saves the cursor's index and releases this node's lease on the cursor. */
  async release(partition: number, index: number): Promise<void> {
    const held = { incarnation: this.incarnation, partition, holder: this.node };
    await this.repository.update(held, { index, holder: null, heldUntil: null });
  }

  private async lease(partition: number): Promise<number | null> {
    const { incarnation, node } = this;
    const result = await this.repository
      .createQueryBuilder()
      .update()
      .set({ holder: node, heldUntil: leaseEnd })
      .where({ incarnation, partition })
      .andWhere('(holder IS NULL OR holder = :node OR held_until < clock_timestamp())', { node })
      .returning(['index'])
      .execute();
    const [row] = result.raw as { index: string }[];
    return row === undefined ? null : Number(row.index);
  }
}
