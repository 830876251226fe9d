import { Column } from 'typeorm/decorator/columns/Column.js';
import { PrimaryColumn } from 'typeorm/decorator/columns/PrimaryColumn.js';
import { Entity } from 'typeorm/decorator/entity/Entity.js';

/** A migration that is not backward compatible. Releases that lack it must not use the schema. */
@Entity('schema_needs')
export class SchemaRequirementEntity {
  @PrimaryColumn('text')
  readonly migration!: string;

  /** The first release of metad that includes the migration. */
  @Column('text', { name: 'program' })
  readonly release!: string;
}
