import { Inject, Injectable, Optional } from '@nestjs/common';
import { z } from 'zod';
import type { AdminReply } from '@metad/contract';
import { KnownKinds } from '../../consensus/known-kinds.js';
import { listProjectionDefinitions } from '../../projection/projection-definition-provider.js';
import type { ProjectionJobOptions } from '../../projection/jobs/job-store.js';
import { ProjectionService } from '../../projection/projection.service.js';
import { READ_MODEL_ADAPTER, type ReadModelAdapter } from '../../projection/read-model-adapter.js';
import {
  MutatingAdminOperation,
  EMPTY_BODY_SCHEMA,
  ReadOnlyAdminOperation,
} from '../admin-operation.js';
import { requireProjectionService } from './require-projections.js';

const name = z.string().min(1).max(64).describe('The name of a projection or of a kind');
const listBody = z.strictObject({ name: name.optional() });
const nameBody = z.strictObject({ name });
type NameBody = z.infer<typeof nameBody>;
const rebuildBody = z.strictObject({
  name,
  source: z.enum(['log', 'snapshot']).default('log'),
  throttle: z.int().min(1).nullable().default(null),
  activate: z.boolean().default(true),
  /** If true, rebuilds the projection on every node in turn, coordinated by a job on this node. */
  allNodes: z.boolean().default(false),
});

/** Lists, pauses and resumes the projections of this node, and starts jobs on them. */
@Injectable()
export class ProjectionOperations {
  constructor(
    @Inject(ProjectionService) private readonly projections: ProjectionService | null,
    private readonly kinds: KnownKinds,
    @Optional() @Inject(READ_MODEL_ADAPTER) private readonly adapter?: ReadModelAdapter,
  ) {}

  @ReadOnlyAdminOperation('projection.list', listBody)
  async list({ name }: z.infer<typeof listBody>): Promise<AdminReply<'projection.list'>> {
    const { projections } = this;
    await projections?.measureLag();
    const wanted = name === undefined ? null : this.resolve(name);
    const items = (projections?.list() ?? []).filter(
      (one) => wanted === null || one.name === wanted,
    );
    return { items: projections?.withPublicNames(items) ?? [] };
  }

  @ReadOnlyAdminOperation('projection.verifications', EMPTY_BODY_SCHEMA)
  async verifications(): Promise<AdminReply<'projection.verifications'>> {
    const { projections } = this;
    return { items: projections?.withPublicNames(await projections.jobs.verifications()) ?? [] };
  }

  @MutatingAdminOperation('projection.rebuild', rebuildBody)
  async rebuild({
    name,
    allNodes,
    ...rest
  }: z.infer<typeof rebuildBody>): Promise<AdminReply<'projection.rebuild'>> {
    const { jobs } = requireProjectionService(this.projections);
    const options: ProjectionJobOptions = { ...rest, compareWithLive: true };
    const { jobId } = await (allNodes
      ? jobs.rebuildAll(this.resolve(name), options)
      : jobs.rebuild(this.resolve(name), options));
    return { jobId };
  }

  @MutatingAdminOperation('projection.activate', nameBody)
  async activate({ name }: NameBody): Promise<AdminReply<'projection.activate'>> {
    const { jobId } = await requireProjectionService(this.projections).jobs.activate(
      this.resolve(name),
    );
    return { jobId };
  }

  @MutatingAdminOperation('projection.rollback', nameBody)
  async rollback({ name }: NameBody): Promise<AdminReply<'projection.rollback'>> {
    const { jobId } = await requireProjectionService(this.projections).jobs.rollback(
      this.resolve(name),
    );
    return { jobId };
  }

  @MutatingAdminOperation('projection.verify', nameBody)
  async verify({ name }: NameBody): Promise<AdminReply<'projection.verify'>> {
    const { jobId } = await requireProjectionService(this.projections).jobs.verify(
      this.resolve(name),
    );
    return { jobId };
  }

  @MutatingAdminOperation('projection.pause', nameBody)
  async pause({ name }: NameBody): Promise<AdminReply<'projection.pause'>> {
    await requireProjectionService(this.projections).pause(this.resolve(name));
    return { name, changed: true };
  }

  @MutatingAdminOperation('projection.resume', nameBody)
  async resume({ name }: NameBody): Promise<AdminReply<'projection.resume'>> {
    return {
      name,
      changed: await requireProjectionService(this.projections).resume(this.resolve(name)),
    };
  }

  /**
   * Returns the name of the projection that `name` refers to: the projection of that name, or else
   * the projection of the kind of that name, or else the projection with that alias. An unknown
   * name is returned unchanged.
   */
  private resolve(name: string): string {
    if (this.projections?.list().some((status) => status.name === name)) return name;
    const definitions = listProjectionDefinitions(this.kinds);
    const ofKind = definitions.find(({ handler }) => handler.kind === name);
    return ofKind?.name ?? this.adapter?.aliases.get(name) ?? name;
  }
}
