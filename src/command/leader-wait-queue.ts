import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';

/** Maximum time that a request waits for a partition leader, over all its attempts. */
export const leaderSearchTimeoutMs = 2_000;
/**
 * Maximum number of requests on this node that may wait for a partition leader. Further requests
 * are rejected at once. The limit is several times a namespace's quota of in-flight commands, so
 * that one namespace cannot fill the queue.
 */
const waitingMax = 16_384;
/**
 * Interval between retries while a partition has no leader. Each time, only one of the partition's
 * waiting requests is retried, to find out whether a leader has been elected.
 */
const probeMs = 20;

/** Error codes which mean that the request did not reach the leader and certainly had no effect. */
const NO_LEADER_CODES: ReadonlySet<string> = new Set([
  'NO_LEADER',
  'NOT_LEADER',
  'PARTITION_MOVED',
]);

export const isNoLeaderError = (error: unknown): error is MetadError =>
  error instanceof MetadError && NO_LEADER_CODES.has(error.code);

/**
 * Hides leader elections from clients by retrying, for at most 2 seconds, the requests that found
 * no partition leader. Only one waiting request per partition is retried at a time. Once that
 * request gets a reply, the others are retried too.
 *
 * Only the node that received a request from the client retries it. A request that was addressed to
 * the leader's NATS subject is rejected at once, because its sender does the retrying.
 */
@Injectable()
export class LeaderWaitQueue {
  /**
   * The requests that are waiting for a leader, by partition. Each set is ordered by the time of
   * the last attempt, oldest first.
   */
  private readonly waiting = new Map<number, Set<LeaderSearch>>();
  private count = 0;
  private cancelProbe: (() => void) | null = null;
  private isStopped = false;

  constructor(@Inject(CLOCK) private readonly clock: Clock) {}

  /** Number of requests that are waiting for a leader. */
  get size(): number {
    return this.count;
  }

  /**
   * Creates the object that tracks one request's retries while its partition has no leader.
   * `deadline` is the request's expiry time as a date string, or null if the request has none.
   */
  begin(deadline: string | null = null, startedAt = this.clock.monotonic()): LeaderSearch {
    const leftMs =
      deadline === null ? leaderSearchTimeoutMs : Date.parse(deadline) - this.clock.now();
    return new LeaderSearch(this, startedAt, Math.min(leaderSearchTimeoutMs, leftMs));
  }

  /**
   * Retries `attempt` while it fails for lack of a leader. Rethrows any other error, and throws
   * NO_LEADER when the time is up.
   */
  async withRetries<Result>(attempt: () => Promise<Result>, deadline?: string): Promise<Result> {
    const startedAt = this.clock.monotonic();
    let search: LeaderSearch | null = null;
    try {
      for (;;) {
        try {
          return await attempt();
        } catch (error) {
          if (!isNoLeaderError(error)) throw error;
          const begun = (search ??= this.begin(deadline, startedAt));
          await new Promise<void>((resolve, reject) => begun.refused(error, resolve, reject));
        }
      }
    } finally {
      search?.end();
    }
  }

  /**
   * Fails all requests that are waiting for a leader, and any that would wait later. Called when
   * this node can no longer forward requests.
   */
  stop(): void {
    this.isStopped = true;
    this.cancelProbe?.();
    for (const partition of [...this.waiting.keys()]) {
      for (const search of this.takeAll(partition)) search.giveUp(this.clock.monotonic());
    }
  }

  /**
   * Queues a request that is waiting for a partition leader. The queue later calls `search.again`
   * to retry the request, or `search.giveUp` on timeout. It calls `giveUp` at once if the queue is
   * full or stopped, or the time is already up.
   */
  wait(partition: number, search: LeaderSearch): void {
    const now = this.clock.monotonic();
    if (this.isStopped || this.count >= waitingMax || search.dueAt <= now) {
      search.giveUp(now);
      return;
    }
    const row = this.waiting.get(partition) ?? new Set();
    this.waiting.set(partition, row.add(search));
    this.count += 1;
    this.cancelProbe ??= this.clock.after(probeMs, this.probe);
  }

  /**
   * Retries all requests that are waiting for a partition's leader. Called when one such request
   * gets a reply, which shows that a leader exists again.
   */
  found(partition: number): void {
    for (const search of this.takeAll(partition)) search.again();
  }

  private readonly probe = (): void => {
    this.cancelProbe = null;
    const now = this.clock.monotonic();
    for (const [partition, row] of [...this.waiting]) {
      const overdue = [...row].filter(({ dueAt }) => dueAt <= now);
      for (const search of overdue) this.take(partition, search);
      const [first] = row;
      if (first !== undefined) this.take(partition, first);
      for (const search of overdue) search.giveUp(now);
      first?.again();
    }
    if (this.count > 0) this.cancelProbe ??= this.clock.after(probeMs, this.probe);
  };

  private take(partition: number, search: LeaderSearch): void {
    const row = this.waiting.get(partition);
    if (row?.delete(search) !== true) return;
    this.count -= 1;
    if (row.size === 0) this.waiting.delete(partition);
  }

  private takeAll(partition: number): Iterable<LeaderSearch> {
    const row = this.waiting.get(partition) ?? new Set<LeaderSearch>();
    this.waiting.delete(partition);
    this.count -= row.size;
    return row;
  }
}

/**
 * Tracks the retries of one request while its partition has no leader, from the first failed
 * attempt to the final reply.
 */
class LeaderSearch {
  readonly dueAt: number;
  private refusal: MetadError | null = null;
  private onAgain: () => void = () => undefined;
  private onGivenUp: (error: MetadError) => void = () => undefined;

  constructor(
    private readonly leaderWaitQueue: LeaderWaitQueue,
    private readonly startedAt: number,
    msMax: number,
  ) {
    this.dueAt = startedAt + msMax;
  }

  /**
   * Queues a request whose attempt failed because the partition has no leader. The queue later
   * calls either `again`, to retry the request, or `giveUp`, with the error for the client.
   */
  refused(refusal: MetadError, again: () => void, giveUp: (error: MetadError) => void): void {
    this.refusal = refusal;
    this.onAgain = again;
    this.onGivenUp = giveUp;
    this.leaderWaitQueue.wait(partitionOf(refusal), this);
  }

  /**
   * Called when the request finally got a reply. Retries the other requests that are waiting for
   * the same partition's leader.
   */
  end(): void {
    if (this.refusal !== null) this.leaderWaitQueue.found(partitionOf(this.refusal));
  }

  again(): void {
    this.onAgain();
  }

  giveUp(now: number): void {
    const { refusal } = this;
    if (refusal === null) return;
    // No leader was found. Clear the stored error, because `end()` would otherwise assume that a
    // leader exists and retry the other waiting requests.
    this.refusal = null;
    this.onGivenUp(noLeaderFound(refusal, Math.round(now - this.startedAt)));
  }
}

const partitionOf = ({ details }: MetadError): number => Number(details['partition'] ?? 0);

/**
 * Builds the error for a request that timed out waiting for a leader. NOT_LEADER is converted to
 * NO_LEADER, because NOT_LEADER would redirect the client to a node that was already tried.
 */
function noLeaderFound({ code, message, details }: MetadError, searchedMs: number): MetadError {
  if (code !== 'NOT_LEADER') return new MetadError(code, message, { ...details, searchedMs });
  const found = 'no leader of this partition was found; retry';
  return new MetadError('NO_LEADER', found, { ...details, searchedMs });
}
