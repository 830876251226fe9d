import { Column, Entity, PrimaryColumn } from '@metad/projection/typeorm';

/** A projection that an operator has paused on all nodes that share the schema. */
@Entity('projection_pause')
export class ProjectionPauseEntity {
  @PrimaryColumn('text')
  readonly projection!: string;

  @Column('timestamptz')
  readonly since!: Date;
}
