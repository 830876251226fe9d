import { createHash } from 'node:crypto';
import { maxLostIndexesPerJobSummary } from '@metad/contract/node-report';
import type { LostIndex, VerificationReport } from '@metad/projection';
import type { Job } from '../../projection/jobs/job-store.js';
import type { ProjectionStatus } from '../../projection/projection-status.js';

/**
 * Summarizes a projection's status for the dashboard. The per-partition checkpoints are condensed
 * into one hash of their log indexes and one hash of their content digests.
 */
export function summarizeProjection(status: ProjectionStatus) {
  const points = createHash('sha256');
  const digests = createHash('sha256');
  let rows = 0;
  let absorbed = 0;
  for (const checkpoint of [...status.checkpoints].sort((a, b) => a.partition - b.partition)) {
    points.update(`${checkpoint.partition} ${checkpoint.index}\n`);
    digests.update(`${checkpoint.digest}\n`);
    rows += checkpoint.rows;
    absorbed += checkpoint.index;
  }
  const [pointHash, digestHash] = [points.digest('hex'), digests.digest('hex')];
  return { ...status, reason: status.reason ?? null, rows, absorbed, pointHash, digestHash };
}

export function summarizeJob(job: Job) {
  const report: { verification?: VerificationReport; lostIndexes?: LostIndex[] } | null =
    job.report;
  const lost = report?.lostIndexes ?? [];
  return {
    ...job,
    equal: report?.verification?.equal ?? null,
    lostIndexes: lost.slice(0, maxLostIndexesPerJobSummary),
    lostIndexCount: lost.length,
  };
}
