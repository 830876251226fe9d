import { Column, Entity, PrimaryColumn } from '@metad/projection/typeorm';

/**
 * Records that a migration which is not backward compatible has run. A metad release that does not
 * include this migration must not use the schema.
 */
@Entity('schema_needs')
export class SchemaRequirementEntity {
  @PrimaryColumn('text')
  readonly migration!: string;

  /** The first release of metad that includes the migration. */
  @Column('text', { name: 'program' })
  readonly release!: string;
}
