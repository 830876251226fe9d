import type { LogIndex } from '@metad/foundation';
import type { Replica } from '../../core/index.js';
import { NoLeaderError } from '../raft-node-port.js';

interface ReadWaiter {
  readonly resolve: (index: LogIndex) => void;
  readonly reject: (error: Error) => void;
  /** The time at which the read expires, in monotonic milliseconds. */
  readonly deadline: number;
  /** The id of the first ReadIndex request that was sent for this read, or Infinity until then. */
  firstContext: number;
}

interface ReadRound {
  waiters: ReadWaiter[];
  /** The time at which to retry the ReadIndex request, in case it was lost or rejected. */
  readonly retryAt: number;
}

/**
 * An empty array that all partitions share while they have no queued reads. Checking one shared
 * array causes fewer CPU cache misses than checking one array per partition.
 */
const NOBODY: ReadWaiter[] = [];

/** Maximum concurrent ReadIndex rounds per partition. Further reads wait for one to end. */
const roundsMax = 4;

/**
 * Batches the linearizable reads of one partition: all reads waiting when a round starts share one
 * ReadIndex request. A rejected or lost request is retried until the reads' deadlines, because an
 * election may be running. A read never gets an index that was confirmed before it arrived.
 */
export class ReadIndexBatcher {
  private queue = NOBODY;
  private readonly rounds = new Map<number, ReadRound>();
  /** The id of the latest ReadIndex request. The ids of one process increase. */
  private lastContext = 0;

  constructor(private readonly waitersMax: number) {}

  get waiting(): number {
    let count = this.queue.length;
    for (const round of this.rounds.values()) count += round.waiters.length;
    return count;
  }

  get queued(): number {
    return this.queue.length;
  }

  add(deadline: number): Promise<LogIndex> {
    if (this.queue.length >= this.waitersMax) {
      return Promise.reject(
        new NoLeaderError('too many reads are waiting for this partition; retry later'),
      );
    }
    return new Promise((resolve, reject) => {
      if (this.queue === NOBODY) this.queue = [];
      this.queue.push({ resolve, reject, deadline, firstContext: Infinity });
    });
  }

  /** Starts a ReadIndex round for all queued reads, unless too many rounds are in flight. */
  begin(replica: Replica, nextContext: () => number, retryAt: number): void {
    if (this.queue.length === 0 || this.rounds.size >= roundsMax) return;
    const context = nextContext();
    this.lastContext = context;
    for (const waiter of this.queue) waiter.firstContext = Math.min(waiter.firstContext, context);
    this.rounds.set(context, { waiters: this.queue, retryAt });
    this.queue = NOBODY;
    replica.readIndex(context);
  }

  /**
   * Handles the answer to the ReadIndex request with the id `context`, by resolving all of its
   * reads with `index`. An index of 0 means that the request was rejected; the reads then wait for
   * a retry.
   */
  resolveReads(context: number, index: LogIndex): void {
    if (index === 0) return;
    const round = this.rounds.get(context);
    if (round === undefined) return this.resolveRetriedReads(context, index);
    this.rounds.delete(context);
    for (const waiter of round.waiters) waiter.resolve(index);
  }

  /** Requeues the reads of rounds that are due for a retry, and rejects expired reads. */
  sweep(now: number): void {
    for (const [context, round] of this.rounds) {
      if (round.retryAt > now) continue;
      this.rounds.delete(context);
      this.queue = this.queue.concat(round.waiters);
    }
    if (this.queue.length === 0) return;
    const overdue = this.queue.filter((waiter) => waiter.deadline <= now);
    if (overdue.length === 0) return;
    this.queue = this.queue.filter((waiter) => waiter.deadline > now);
    for (const waiter of overdue) waiter.reject(new NoLeaderError('no leader confirmed the read'));
  }

  stop(reason: string): void {
    const all = [...this.rounds.values()].flatMap((round) => round.waiters).concat(this.queue);
    this.rounds.clear();
    this.queue = NOBODY;
    for (const waiter of all) waiter.reject(new NoLeaderError(reason));
  }

  /**
   * Handles an answer that arrives after its request became due for a retry. The answer is still
   * valid for the reads that arrived before that request. If it were ignored, no read would succeed
   * while answers take longer than the interval between retries.
   */
  private resolveRetriedReads(context: number, index: LogIndex): void {
    if (context > this.lastContext) return; // The request was sent before this node restarted.
    const resolveEarlier = (waiters: ReadWaiter[]): ReadWaiter[] => {
      for (const waiter of waiters) if (waiter.firstContext <= context) waiter.resolve(index);
      return waiters.filter((waiter) => waiter.firstContext > context);
    };
    this.queue = resolveEarlier(this.queue);
    for (const [retryContext, round] of this.rounds) {
      round.waiters = resolveEarlier(round.waiters);
      if (round.waiters.length === 0) this.rounds.delete(retryContext);
    }
  }
}
