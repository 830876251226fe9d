import type { ProjectionProcessor, ProjectionDefinition, SqlDatabase } from '@metad/projection';
import type { ProjectionEngineDependencies } from '../projection-ports.js';

export interface ProjectionJobDependencies extends Omit<
  ProjectionEngineDependencies,
  'history' | 'hold' | 'placement'
> {
  readonly database: SqlDatabase;
  readonly processor: ProjectionProcessor;
  readonly incarnation: string;
  /** The earlier incarnations from which the current one descends. */
  readonly former: readonly string[];
  definitions(): readonly ProjectionDefinition[];
  /** Returns the names of the nodes that write to this schema, including this node. */
  sharing(): readonly string[];
}
