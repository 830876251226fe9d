import type { AppliedEntry, RecordChange } from '@metad/eventsourcing';
import { Column, Entity, PrimaryColumn } from '../typeorm/index.js';
import { bigintToNumberTransformer, createColumnReadTransformer } from '../postgres/columns.js';

export type DeadLetterState = 'waiting' | 'retried' | 'skipped';

/**
 * Converts a timestamp to the form in which the API reports dead-letter times, which is
 * PostgreSQL's text format: `2026-01-31 12:00:00.123+00`.
 */
const asSqlText = createColumnReadTransformer((time: Date) =>
  time.toISOString().replace('T', ' ').replace('Z', '+00'),
);

/**
 * A dead letter: a record change that was stored for an operator instead of being projected. Either
 * the projection's handler threw on this change, or an earlier change of the same record is still
 * unresolved.
 */
@Entity('projection_dead_letter')
export class DeadLetterEntity {
  @PrimaryColumn('bigint', { generated: 'identity', transformer: bigintToNumberTransformer })
  readonly id!: number;

  @Column('text')
  readonly projection!: string;

  @Column('integer')
  readonly version!: number;

  @Column('integer')
  readonly partition!: number;

  @Column('bigint', { transformer: bigintToNumberTransformer })
  readonly index!: number;

  @Column('text')
  readonly kind!: string;

  @Column('text')
  readonly namespace!: string;

  @Column('text', { name: 'record_key' })
  readonly recordKey!: string;

  @Column('jsonb')
  readonly entry!: Omit<AppliedEntry, 'changes' | 'prolonged'>;

  @Column('jsonb')
  readonly change!: RecordChange;

  @Column('text')
  readonly reason!: string;

  @Column('text')
  readonly state!: DeadLetterState;

  @Column('text', { name: 'decided_by', nullable: true })
  readonly decidedBy!: string | null;

  @Column('timestamptz', { name: 'decided_at', nullable: true, transformer: asSqlText })
  readonly decidedAt!: string | null;

  @Column('timestamptz', { name: 'created_at', transformer: asSqlText })
  readonly createdAt!: string;
}
