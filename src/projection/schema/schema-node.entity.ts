import { Column } from 'typeorm/decorator/columns/Column.js';
import { PrimaryColumn } from 'typeorm/decorator/columns/PrimaryColumn.js';
import { Entity } from 'typeorm/decorator/entity/Entity.js';

/** The last heartbeat of a node that writes to the schema. */
@Entity('schema_node')
export class SchemaNodeEntity {
  @PrimaryColumn('text')
  readonly node!: string;

  /** Whether the node's declarations match the live tables. */
  @Column('boolean')
  readonly fits!: boolean;

  /** The projections compiled into the node. Their tables are kept while the node is alive. */
  @Column('text', { array: true })
  readonly projections!: string[];

  @Column('timestamptz', { name: 'seen_at' })
  readonly seenAt!: Date;
}
