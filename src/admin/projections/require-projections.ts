import { MetadError } from '@metad/contract';
import type { ProjectionService } from '../../projection/projection.service.js';

/** Returns the projection service. Throws RULE_VIOLATED on a node without a database. */
export function requireProjectionService(projections: ProjectionService | null): ProjectionService {
  if (projections !== null) return projections;
  throw new MetadError('RULE_VIOLATED', 'this node runs without a projection database', {
    rule: 'projection-database',
  });
}
