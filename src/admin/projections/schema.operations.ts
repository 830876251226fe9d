import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { ProjectionService } from '../../projection/projection.service.js';
import {
  MutatingAdminOperation,
  EMPTY_BODY_SCHEMA,
  ReadOnlyAdminOperation,
} from '../admin-operation.js';
import { requireProjectionService } from './require-projections.js';

const printBody = z.strictObject({ role: z.string().min(1).max(63).optional() });

/**
 * Admin operations that describe the PostgreSQL schema holding this node's projection tables, print
 * its SQL, or take over an existing schema.
 */
@Injectable()
export class SchemaOperations {
  constructor(@Inject(ProjectionService) private readonly projections: ProjectionService | null) {}

  @ReadOnlyAdminOperation('schema.show', EMPTY_BODY_SCHEMA)
  show(): object {
    const projections = requireProjectionService(this.projections);
    const id = projections.schemaId;
    return { ...projections.schema(), ...(id !== null && { id }) };
  }

  @ReadOnlyAdminOperation('schema.print', printBody)
  async print({ role }: z.infer<typeof printBody>): Promise<object> {
    return { script: await requireProjectionService(this.projections).script(role ?? null) };
  }

  @MutatingAdminOperation('schema.adopt', EMPTY_BODY_SCHEMA)
  async adopt(): Promise<object> {
    const projections = requireProjectionService(this.projections);
    await projections.adopt();
    return { schema: projections.schema().schema, adopted: true };
  }
}
