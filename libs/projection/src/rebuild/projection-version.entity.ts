import { Column, Entity, PrimaryColumn } from '../typeorm/index.js';
import { bigintToNumberTransformer } from '../postgres/columns.js';

/**
 * A version is `outdated` when it can no longer become live: the declaration of its tables has
 * changed since it was built, or it was built from a different Raft log.
 */
export type ProjectionVersionState = 'building' | 'live' | 'previous' | 'outdated';

/** One version of a projection's tables. The views show the version that is `live`. */
@Entity('projection_version')
export class ProjectionVersionEntity {
  @PrimaryColumn('text')
  readonly projection!: string;

  @PrimaryColumn('integer')
  readonly version!: number;

  @Column('text')
  readonly state!: ProjectionVersionState;

  @Column('text')
  readonly source!: string;

  /** The declaration of the tables, as JSON produced by `serializeTableDefinitions`. */
  @Column('text')
  readonly shape!: string;

  /**
   * The revision of the cluster's kind declarations in which this projection's record kind was
   * created. Null if the projection is compiled into the binary.
   */
  @Column('bigint', { nullable: true, transformer: bigintToNumberTransformer })
  readonly since!: number | null;

  /**
   * The revision of the cluster's kind declarations in which this projection's record kind last
   * changed. It is 0 for an application's custom projection, and for tables that were built from a
   * different Raft log.
   */
  @Column('bigint', { nullable: true, transformer: bigintToNumberTransformer })
  readonly generation!: number | null;

  @Column('timestamptz', { name: 'created_at' })
  readonly createdAt!: Date;

  @Column('timestamptz', { name: 'activated_at', nullable: true })
  readonly activatedAt!: Date | null;
}
