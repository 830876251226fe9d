import { Column, Entity, PrimaryColumn } from '@metad/projection/typeorm';

/** The last heartbeat of a node that writes to the schema. */
@Entity('schema_node')
export class SchemaNodeEntity {
  @PrimaryColumn('text')
  readonly node!: string;

  /** True if the tables in use match the table definitions in the node's code. */
  @Column('boolean')
  readonly fits!: boolean;

  /**
   * Names of the projections that are defined in the node's code. Their tables are not dropped
   * while the node is running.
   */
  @Column('text', { array: true })
  readonly projections!: string[];

  @Column('timestamptz', { name: 'seen_at' })
  readonly seenAt!: Date;

  /** The last time at which the node asked that one node write all partitions. */
  @Column('timestamptz', { name: 'linked_at', nullable: true })
  readonly linkedAt!: Date | null;

  /** The node's distance from the database. See `DatabaseDistances`. */
  @Column('integer', { name: 'round_trip_ms', nullable: true })
  readonly roundTripMs!: number | null;

  /** When `roundTripMs` was written. */
  @Column('timestamptz', { name: 'measured_at', nullable: true })
  readonly measuredAt!: Date | null;
}
