/**
 * Decides whether the connection, a cache or a read model is healthy. A health route is often public, so a
 * finding never contains the message of an error, which can name brokers, nodes and records.
 */
import { MetadError } from '@metad/contract';
import type { CacheStatus } from '../../watch/record-cache.js';

/** The outcome of one check. `message` says why it is down. */
export interface Finding {
  readonly status: 'up' | 'down';
  readonly message?: string;
  readonly [detail: string]: unknown;
}

/** A `RecordCache`, a shard router or a route resolver. */
export interface CheckedCache {
  standing(): CacheStatus;
  readonly size?: number;
}

/**
 * The part of a `ReadModelHandle` that the check uses. The handle's own type needs TypeORM, which an
 * application without read models may lack.
 */
export interface CheckedReadModel {
  isReady(): boolean;
  status(): Promise<{
    readonly state: string;
    readonly lag: number | null;
    readonly parked?: readonly unknown[];
    readonly stateOfOthers?: string;
    readonly unavailablePartitions?: readonly number[];
  }>;
}

/** Returns a finding that is down if there is a problem. */
export const findingOf = (problem: string | null, details: object = {}): Finding =>
  problem === null
    ? { status: 'up', ...details }
    : { status: 'down', message: problem, ...details };

const partitionsOf = ({
  unavailablePartitions,
}: Pick<CacheStatus, 'unavailablePartitions'>): object =>
  unavailablePartitions === undefined ? {} : { unavailablePartitions };

/** A current node answers a ping before a stale one, so a reply with `staleMs` means that none is current. */
export function judgePingReply(
  { staleMs }: { readonly staleMs?: unknown },
  maxStaleMs = Infinity,
): Finding {
  if (typeof staleMs !== 'number') return findingOf(null);
  const problem = staleMs > maxStaleMs ? `no node has been current for ${maxStaleMs} ms` : null;
  return findingOf(problem, { staleMs });
}

export function judgePingError(error: unknown): Finding {
  if (!(error instanceof MetadError)) throw error;
  const { code } = error;
  const problem = code === 'FORBIDDEN' ? 'the client may not send the request' : 'no node answers';
  return findingOf(problem, { code });
}

export function judgeCache(cache: CheckedCache, maxStaleMs: number | undefined): Finding {
  const status = cache.standing();
  const { ready, live, staleMs } = status;
  const details = {
    ready,
    live,
    staleMs: staleMs === null ? null : Math.round(staleMs),
    ...partitionsOf(status),
  };
  if (!ready) return findingOf('the cache is not ready', details);
  return findingOf(findStaleness(status, maxStaleMs) ?? findReadFailure(cache), details);
}

function findStaleness(
  { live, staleMs, confirmedMs }: CacheStatus,
  maxStaleMs: number | undefined,
): string | null {
  if (maxStaleMs === undefined) return live ? null : 'the cache is not live';
  // The `staleMs` of a live cache only says how long nothing has changed.
  const ageMs = confirmedMs ?? (live ? 0 : (staleMs ?? Infinity));
  return ageMs > maxStaleMs ? `the cache has not been current for ${maxStaleMs} ms` : null;
}

/** Only a read shows whether the cache's own option `maxStaleMs` is met. */
function findReadFailure(cache: CheckedCache): string | null {
  try {
    void cache.size;
    return null;
  } catch {
    return 'the cache rejects reads';
  }
}

export const judgeReadiness = (model: CheckedReadModel): Finding =>
  model.isReady()
    ? findingOf(null, { ready: true })
    : findingOf('the read model is not ready', { ready: false });

export async function judgeReadModel(model: CheckedReadModel, maxLag = Infinity): Promise<Finding> {
  const status = await model.status().catch(() => null);
  if (status === null) return findingOf('the status of the read model cannot be read');
  // A restart would not help a parked namespace, and the instance still serves the others.
  const { state, lag, parked, stateOfOthers: own = state } = status;
  const ready = model.isReady();
  const details = {
    ready,
    state,
    lag,
    ...(parked && { parkedNamespaces: parked.length }),
    ...partitionsOf(status),
  };
  const down = (problem: string): Finding => findingOf(problem, details);
  if (own !== 'following' && own !== 'rebuilding') return down(`the read model is ${own}`);
  if (lag === null) return down('the cluster does not answer, or has been restored');
  if (!ready) return down('the read model is catching up');
  if (lag > maxLag) return down(`the lag of the read model exceeds ${maxLag}`);
  return findingOf(null, details);
}
