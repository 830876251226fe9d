import { Column } from 'typeorm/decorator/columns/Column.js';
import { PrimaryColumn } from 'typeorm/decorator/columns/PrimaryColumn.js';
import { Entity } from 'typeorm/decorator/entity/Entity.js';

/** A projection that an operator has paused on all nodes that share the schema. */
@Entity('projection_pause')
export class ProjectionPauseEntity {
  @PrimaryColumn('text')
  readonly projection!: string;

  @Column('timestamptz')
  readonly since!: Date;
}
