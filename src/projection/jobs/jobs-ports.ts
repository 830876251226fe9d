import type { OrderedProcessor, ProjectionDefinition, SqlDatabase } from '@metad/projection';
import type { ProjectionPorts } from '../projection-ports.js';

export interface JobsPorts extends Omit<ProjectionPorts, 'history' | 'hold'> {
  readonly database: SqlDatabase;
  readonly processor: OrderedProcessor;
  readonly incarnation: string;
  definitions(): readonly ProjectionDefinition[];
  /** Returns the names of the nodes that write to this schema, including this node. */
  sharing(): readonly string[];
}
