import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Job } from '../../projection/jobs/job-store.js';
import { ProjectionService } from '../../projection/projection.service.js';
import { ChangeOperation, EMPTY_BODY_SCHEMA, ReadOperation } from '../admin-operation.js';
import { requireProjectionService } from './require-projections.js';

const jobBody = z.strictObject({ jobId: z.uuid() });
type JobBody = z.infer<typeof jobBody>;

/** Reports and controls projection jobs, such as rebuilds. */
@Injectable()
export class JobOperations {
  constructor(@Inject(ProjectionService) private readonly projections: ProjectionService | null) {}

  @ReadOperation('job.show', jobBody)
  async show({ jobId }: JobBody): Promise<object> {
    return describeJob(await requireProjectionService(this.projections).jobs.show(jobId));
  }

  @ChangeOperation('job.pause', jobBody)
  pause({ jobId }: JobBody): Promise<object> {
    return this.control(jobId, 'pause');
  }

  @ChangeOperation('job.resume', jobBody)
  resume({ jobId }: JobBody): Promise<object> {
    return this.control(jobId, 'resume');
  }

  @ChangeOperation('job.cancel', jobBody)
  cancel({ jobId }: JobBody): Promise<object> {
    return this.control(jobId, 'cancel');
  }

  @ReadOperation('job.list', EMPTY_BODY_SCHEMA)
  async list(): Promise<object> {
    const jobs = await requireProjectionService(this.projections).jobs.list();
    return { items: jobs.map(describeJob) };
  }

  /**
   * Pauses, resumes or cancels a job on this node, or forwards the request to the node that runs
   * the job.
   */
  private async control(jobId: string, action: 'pause' | 'resume' | 'cancel'): Promise<object> {
    const { jobs } = requireProjectionService(this.projections);
    const owner = await jobs.elsewhere(jobId);
    return owner?.ask(action) ?? describeJob(await jobs[action](jobId));
  }
}

function describeJob(job: Job): Record<string, unknown> {
  const { reason, ...rest } = job;
  return { ...rest, ...(reason !== null && { reason }) };
}
