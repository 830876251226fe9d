import type { BucketReply } from '@metad/contract';
import { formatDuration } from '@metad/foundation';
import type { AdminRequester, Findings } from './findings.js';

/** `check health` fails if a bucket has not been confirmed for this long. */
const unconfirmedMsMax = 30_000;

export const describeState = ({ state, reason }: BucketReply): string =>
  reason === null ? `it is ${state}` : `it is ${state}: ${reason}`;

/** Lists the buckets that have not been confirmed for too long. */
export const findBucketProblems = (buckets: readonly BucketReply[]): string[] =>
  buckets
    .filter(({ unconfirmedMs }) => unconfirmedMs > unconfirmedMsMax)
    .map(
      (bucket) =>
        `bucket ${bucket.name} has not been confirmed for ${formatDuration(bucket.unconfirmedMs)}, and ${describeState(bucket)}`,
    );

export const findBucketWarnings = (buckets: readonly BucketReply[]): string[] =>
  buckets.flatMap(({ name, warning }) =>
    warning ? [`bucket ${name} is at risk: ${warning}`] : [],
  );

/** Checks the buckets for `check health`. A failed request is only a warning. */
export async function checkBuckets(
  requester: AdminRequester,
  leader: string | null,
): Promise<Findings> {
  try {
    // The health check reports a missing leader by itself.
    const items = leader === null ? [] : (await requester.admin(leader, 'bucket', 'list')).items;
    const visible = requester.isForReaders ? items.map((one) => ({ ...one, reason: null })) : items;
    return { faults: findBucketProblems(visible), warnings: findBucketWarnings(items) };
  } catch (error) {
    const warning = `the buckets were not checked: ${(error as Error).message}`;
    return { faults: [], warnings: [warning] };
  }
}
