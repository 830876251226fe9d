import type { ProjectionProcessor, ProjectionDefinition, SqlDatabase } from '@metad/projection';
import type { Lineage } from '../history/former-layouts.js';
import type { ProjectionEngineDependencies } from '../projection-ports.js';

export interface ProjectionJobDependencies
  extends Lineage, Omit<ProjectionEngineDependencies, 'history' | 'hold' | 'placement'> {
  readonly database: SqlDatabase;
  readonly processor: ProjectionProcessor;
  definitions(): readonly ProjectionDefinition[];
  /** Returns the names of the nodes that write to this schema, including this node. */
  sharing(): readonly string[];
}
