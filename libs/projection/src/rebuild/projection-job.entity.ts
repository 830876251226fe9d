import { Column, Entity, PrimaryColumn } from '../typeorm/index.js';
import { bigintToNumberTransformer, createColumnReadTransformer } from '../postgres/columns.js';

export type ProjectionJobState = 'running' | 'paused' | 'ready' | 'done' | 'failed' | 'cancelled';
/**
 * The type of a projection job. A `roll-out` job rebuilds a projection on every node, one node at a
 * time.
 */
export type ProjectionJobKind = 'rebuild' | 'rollback' | 'verify' | 'roll-out';

export interface ProjectionJobOptions {
  readonly source: 'log' | 'snapshot';
  /** Maximum number of rows per second, or null for no limit. */
  readonly throttle: number | null;
  /** True if `throttle` limits the sum of the jobs that were started together. */
  readonly sharesThrottle?: boolean;
  /**
   * If true, queries are switched to the rebuilt tables as soon as those are complete. If false,
   * the job stops in the state `ready` until an operator activates the tables.
   */
  readonly activate: boolean;
  /** Whether the rebuilt tables are compared with the live tables that they replace. */
  readonly compareWithLive: boolean;
  /** True if a node started the rebuild by itself, without a request from an operator. */
  readonly isAutomatic?: boolean;
}

const asIsoString = createColumnReadTransformer((time: Date) => time.toISOString());

/** A rebuild, rollback or verification. Jobs are stored so that they survive a restart. */
@Entity('projection_job')
export class ProjectionJobEntity {
  @PrimaryColumn('text', { name: 'job_id' })
  readonly jobId!: string;

  /** The node that runs the job and resumes it after a restart. */
  @Column('text')
  readonly node!: string;

  @Column('text')
  readonly kind!: ProjectionJobKind;

  @Column('text')
  readonly projection!: string;

  @Column('integer', { nullable: true })
  readonly version!: number | null;

  @Column('jsonb')
  readonly options!: ProjectionJobOptions;

  @Column('text')
  state!: ProjectionJobState;

  @Column('bigint', { transformer: bigintToNumberTransformer })
  done!: number;

  @Column('bigint', { transformer: bigintToNumberTransformer })
  total!: number;

  /** The job's speed in log entries per second, as a moving average. */
  @Column('double precision')
  rate!: number;

  @Column('bigint', {
    name: 'remaining_ms',
    nullable: true,
    transformer: bigintToNumberTransformer,
  })
  remainingMs!: number | null;

  @Column('text', { nullable: true })
  reason!: string | null;

  @Column('jsonb', { nullable: true })
  report!: object | null;

  @Column({ type: 'timestamptz', name: 'created_at', insert: false, transformer: asIsoString })
  readonly createdAt!: string;

  /**
   * The time at which the job's progress was last saved. Other nodes use it to detect that the node
   * running the job has died.
   */
  @Column('timestamptz', { name: 'updated_at', select: false })
  readonly updatedAt?: Date;

  @Column('timestamptz', { name: 'finished_at', nullable: true, transformer: asIsoString })
  finishedAt!: string | null;
}
