import type { SqlSession } from '@metad/projection';
import { COPIED_DAMAGE } from './rebuild-task.js';

/** What the verifications of a projection's live tables have found. */
export interface VerificationStatus {
  /** The name of the projection. */
  readonly name: string;
  /** The verification that failed, unless a later verification or rebuild has superseded it. */
  readonly failure: {
    readonly jobId: string;
    readonly node: string;
    readonly reason: string;
  } | null;
  /** When a verification of these tables last succeeded, including that of a rebuild. Null if none has. */
  readonly verifiedAt: string | null;
  /** Says which views do not show the live tables now. Absent if all do. */
  readonly viewDefects?: readonly string[];
}

interface EndedJob {
  readonly projection: string;
  readonly jobId: string;
  readonly node: string;
  readonly isSwitch: boolean;
  /** Why a verification failed. Null for one that succeeded. A switch may have a notice here. */
  readonly reason: string | null;
  readonly hasVerified: boolean;
  readonly finishedMs: number;
}

/** Selects each node's latest switch, successful verification and failed verification. */
const LATEST_JOBS = `
  SELECT projection, job_id AS "jobId", node, kind <> 'verify' AS "isSwitch", reason,
    coalesce(report -> 'verification' ->> 'equal' = 'true', false) AS "hasVerified",
    (extract(epoch FROM finished_at) * 1000)::float8 AS "finishedMs"
  FROM projection_job WHERE job_id IN (
    SELECT DISTINCT ON (projection, node, kind, reason IS NULL) job_id FROM projection_job
    WHERE finished_at IS NOT NULL AND kind <> 'roll-out'
      AND (state = 'done' OR (state = 'failed' AND kind = 'verify'))
    ORDER BY projection, node, kind, reason IS NULL, finished_at DESC)
  ORDER BY finished_at DESC`;

const hasPassed = ({ hasVerified, isSwitch, reason }: EndedJob): boolean =>
  hasVerified && (isSwitch ? reason !== COPIED_DAMAGE : reason === null);

/**
 * Derives the verification status of projections from the stored jobs, so that it survives a
 * restart. A failure counts if it is the latest result of any node that shares the tables, or the
 * latest result of `node`: each node verifies against its own state machine, so another node's
 * success does not clear it. A switch to other tables clears all earlier results.
 */
export async function loadVerificationStatuses(
  session: SqlSession,
  node: string,
  projections: readonly string[],
): Promise<readonly VerificationStatus[]> {
  const { rows } = await session.run<EndedJob>({ text: LATEST_JOBS });
  return projections.map((name) => {
    const jobs = rows.filter(({ projection }) => projection === name);
    const own = jobs.find((job) => job.isSwitch || job.node === node);
    const failed = [jobs[0], own].find((job) => job && !job.isSwitch && job.reason !== null);
    const decisive = jobs.find((job) => job.isSwitch || hasPassed(job));
    const passed = decisive && hasPassed(decisive) ? decisive : null;
    return {
      name,
      failure: failed
        ? { jobId: failed.jobId, node: failed.node, reason: failed.reason ?? '' }
        : null,
      verifiedAt: passed ? new Date(passed.finishedMs).toISOString() : null,
    };
  });
}
