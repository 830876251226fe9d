import { bigintToNumberTransformer } from '@metad/projection';
import { Column, Entity, PrimaryColumn } from '@metad/projection/typeorm';

/**
 * Stores how far the events of one partition have been delivered to the application's event
 * handlers. The table's name begins with an underscore so that it cannot collide with the SQL views
 * that are named after record kinds.
 */
@Entity('_event_cursor')
export class EventCursorEntity {
  @PrimaryColumn('text')
  incarnation!: string;

  @PrimaryColumn('integer')
  partition!: number;

  /** The last log entry whose events have all been handled. */
  @Column('bigint', { transformer: bigintToNumberTransformer })
  index!: number;

  /** The node that is delivering events of the partition now, if any. */
  @Column('text', { nullable: true })
  holder!: string | null;

  /**
   * The time at which the delivering node's lease on this cursor expires, by PostgreSQL's clock.
   */
  @Column('timestamptz', { name: 'held_until', nullable: true })
  heldUntil!: Date | null;
}
