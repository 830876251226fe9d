import { z } from 'zod';
import { MetadError } from '@metad/contract';
import type { Job, JobOptions } from '../projection/jobs/job-store.js';
import type { ProjectionService } from '../projection/projection.service.js';
import { registerDeadLetterVerbs } from './dead-letter-verbs.js';
import { changes, NOTHING, reads, type AdminRouter } from './admin-router.js';

const name = z.string().min(1).max(64);
const named = z.strictObject({ name });
const rebuild = z.strictObject({
  name,
  source: z.enum(['log', 'snapshot']).default('log'),
  throttle: z.int().min(1).nullable().default(null),
  activate: z.boolean().default(true),
  /** On every node, one after the other; the job is this node's. */
  allNodes: z.boolean().default(false),
});

/** `projection.*` and `job.*` of this node. */
export function registerProjectionVerbs(
  router: AdminRouter,
  projections: ProjectionService | null,
): void {
  const service = (): ProjectionService => {
    if (projections !== null) return projections;
    throw new MetadError('RULE_VIOLATED', 'this node runs without a projection database', {
      rule: 'projection-database',
    });
  };
  const job = (verb: 'activate' | 'rollback' | 'verify') =>
    changes(named, async ({ name }) => ({ jobId: (await service().jobs[verb](name)).jobId }));
  const turn = (verb: 'pause' | 'resume') =>
    changes(named, async ({ name }) => ({ name, changed: (await service()[verb](name)) ?? true }));
  router.register('projection', {
    list: reads(NOTHING, () => ({ items: projections?.list() ?? [] })),
    rebuild: changes(rebuild, async ({ name, allNodes, ...options }) => {
      const { jobs } = service();
      const wanted: JobOptions = { ...options, compareWithLive: true };
      return { jobId: (await jobs[allNodes ? 'rebuildAll' : 'rebuild'](name, wanted)).jobId };
    }),
    activate: job('activate'),
    rollback: job('rollback'),
    verify: job('verify'),
    pause: turn('pause'),
    resume: turn('resume'),
  });
  router.register('schema', {
    show: reads(NOTHING, () => service().schema()),
    print: reads(z.strictObject({ role: z.string().min(1).max(63).optional() }), async (body) => ({
      script: await service().script(body.role ?? null),
    })),
    adopt: changes(NOTHING, async () => {
      await service().adopt();
      return { schema: service().schema().schema, adopted: true };
    }),
  });
  registerJobVerbs(router, service);
  registerDeadLetterVerbs(router, service);
}

function registerJobVerbs(router: AdminRouter, service: () => ProjectionService): void {
  const on = (verb: 'show' | 'pause' | 'resume' | 'cancel') => {
    const act = verb === 'show' ? reads : changes;
    return act(z.strictObject({ jobId: z.uuid() }), async ({ jobId }) => {
      const { jobs } = service();
      const elsewhere = verb === 'show' ? null : await jobs.elsewhere(jobId);
      return elsewhere?.ask(verb) ?? describeJob(await jobs[verb](jobId));
    });
  };
  router.register('job', {
    show: on('show'),
    pause: on('pause'),
    resume: on('resume'),
    cancel: on('cancel'),
    list: reads(NOTHING, async () => ({ items: (await service().jobs.list()).map(describeJob) })),
  });
}

function describeJob(job: Job): Record<string, unknown> {
  const { reason, ...rest } = job;
  return { ...rest, ...(reason !== null && { reason }) };
}
