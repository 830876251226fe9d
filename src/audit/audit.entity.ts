import { bigintToNumberTransformer, createColumnReadTransformer } from '@metad/projection';
import { Column, Entity, PrimaryColumn } from '@metad/projection/typeorm';
import type {
  AuditEvent,
  AuditEventKind,
  StoredAuditEvent,
} from '@metad/diagnosis/audit/audit-event.js';

const asEpochMs = createColumnReadTransformer((time: Date) => time.getTime());

/** A row of the audit log. `StoredAuditEvent` describes the fields. */
@Entity('audit')
export class AuditEntity implements StoredAuditEvent {
  @PrimaryColumn('bigint', { generated: 'identity', transformer: bigintToNumberTransformer })
  readonly id!: number;

  /** The node that recorded the event. Each node reads only its own rows. */
  @Column('text', { select: false })
  readonly node?: string;

  @Column('timestamptz', { transformer: asEpochMs })
  readonly at!: number;

  @Column('text')
  readonly kind!: AuditEventKind;

  @Column('text')
  readonly via!: AuditEvent['via'];

  @Column('text', { nullable: true })
  readonly actor!: string | null;

  @Column('text', { name: 'proved_by', nullable: true })
  readonly provedBy!: string | null;

  @Column('text')
  readonly action!: string;

  @Column('text', { nullable: true })
  readonly namespace!: string | null;

  @Column('text', { name: 'command_id', nullable: true })
  readonly commandId!: string | null;

  @Column('text')
  readonly outcome!: string;

  @Column('jsonb')
  readonly details!: AuditEvent['details'];

  @Column('bigint', { nullable: true, transformer: bigintToNumberTransformer })
  readonly place!: number | null;

  @Column('text', { nullable: true })
  readonly hash!: string | null;
}
