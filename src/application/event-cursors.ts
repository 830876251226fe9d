import { repositoryOf, type SqlSession } from '@metad/projection';
import type { Repository } from 'typeorm';
import { EventCursorEntity } from './event-cursor.entity.js';

/**
 * Creates the table of event delivery cursors. Only a node whose application has event handlers
 * runs this. It is not a migration, so that other clusters need no schema upgrade for it.
 */
export const CREATE_EVENT_CURSOR = `CREATE TABLE IF NOT EXISTS _event_cursor (
  incarnation text,
  partition integer,
  index bigint NOT NULL,
  holder text,
  held_until timestamptz,
  PRIMARY KEY (incarnation, partition)
)`;

/** How long a node may deliver a partition's events without renewing its lease on the cursor. */
export const cursorLeaseMs = 6_000;

const leaseEnd = (): string => `clock_timestamp() + interval '${cursorLeaseMs} milliseconds'`;

/**
 * Reads, leases and advances the event delivery cursors of one cluster incarnation on behalf of one
 * node.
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
    await database.run({ text: CREATE_EVENT_CURSOR });
    return new EventCursors(await repositoryOf(database, EventCursorEntity), incarnation, node);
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

  /** Saves progress and extends the lease. Returns false if another node has taken it over. */
  async renew(partition: number, index: number): Promise<boolean> {
    const held = { incarnation: this.incarnation, partition, holder: this.node };
    const { affected } = await this.repository.update(held, { index, heldUntil: leaseEnd });
    return affected === 1;
  }

  /** Saves progress and gives up the lease. */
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
