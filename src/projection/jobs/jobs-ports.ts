import type { OrderedProcessor, ProjectionDefinition, SqlDatabase } from '@metad/projection';
import type { ProjectionPorts } from '../projection-ports.js';

export interface JobsPorts extends Omit<ProjectionPorts, 'history' | 'hold'> {
  readonly database: SqlDatabase;
  readonly processor: OrderedProcessor;
  readonly incarnation: string;
  definitions(): readonly ProjectionDefinition[];
  /** The nodes that write these tables, this one included. */
  sharing(): readonly string[];
}
