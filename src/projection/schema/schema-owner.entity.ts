import { Column, Entity, PrimaryColumn } from '@metad/projection/typeorm';

/** The cluster that owns the schema. Other clusters do not write to it. */
@Entity('schema_owner')
export class SchemaOwnerEntity {
  /** Always true, so that the table has at most one row. */
  @PrimaryColumn('boolean')
  readonly single!: boolean;

  @Column('text')
  readonly cluster!: string;

  @Column('text')
  readonly incarnation!: string;

  @Column('timestamptz')
  readonly since!: Date;
}
