import type { PartitionId } from '@metad/foundation';
import { proposalDroppedError, outcomeUnknownError } from '../consensus/proposal-outcome.js';
import { maxRecordBytesPerCommand, type RenewalResult } from '@metad/state-machine';

/** Maximum number of lease renewals in one log entry. The rest wait for the next entry. */
const requestsMax = 256;
/**
 * Maximum total size of the lease renewal requests that are batched into one log entry. A single
 * request above this size is proposed alone.
 */
const entryBytesMax = 256 * 1024;
/**
 * Limits on the number and total size of queued lease renewals per partition. Further renewals are
 * rejected with `OVERLOADED`. One namespace may use at most half of the byte limit. The count needs
 * no limit per namespace, because the quota of in-flight commands already bounds it.
 */
const waitingMax = 8_192;
const waitingBytesMax = 16 * 1024 * 1024;

interface QueuedRenewal {
  readonly namespace: string;
  readonly body: string;
  /**
   * Estimated processing cost of the lease renewal. The total cost of a batch must stay within the
   * limit for a single command.
   */
  readonly work: number;
  /** Upper bound on the number of bytes that the renewal takes in the log entry. */
  readonly bytes: number;
  readonly resolve: (result: RenewalResult) => void;
  readonly reject: (error: unknown) => void;
}

export type LeaseRenewalRequest = Pick<QueuedRenewal, 'namespace' | 'body' | 'work'>;

/**
 * Proposes one log entry that holds all the given renewals. Resolves with their results in order.
 */
export type ProposeRenewals = (
  partition: PartitionId,
  requests: readonly LeaseRenewalRequest[],
) => Promise<readonly RenewalResult[]>;

/**
 * Batches lease renewals into shared log entries. Thousands of service instances send periodic
 * heartbeats, and one entry for each would crowd out other commands. Each partition has at most one
 * batch in flight; renewals that arrive meanwhile go into the next batch, up to its size limit.
 */
export class RenewalBatcher {
  private readonly queues = new Map<PartitionId, RenewalQueue>();
  private readonly busy = new Set<PartitionId>();

  constructor(private readonly propose: ProposeRenewals) {}

  renew(partition: PartitionId, request: LeaseRenewalRequest): Promise<RenewalResult> {
    return new Promise((resolve, reject) => {
      const queue = this.queues.get(partition) ?? new RenewalQueue();
      this.queues.set(partition, queue);
      const bytes = escapedBytesMax(request.body);
      if (!queue.admits(request.namespace, bytes))
        throw proposalDroppedError(partition, 'overloaded', null);
      queue.push({ ...request, bytes, resolve, reject });
      if (!this.busy.has(partition)) {
        this.busy.add(partition);
        // Propose the batch in the next event loop turn, so that it includes all lease renewals
        // that arrive in this turn.
        setImmediate(() => void this.work(partition));
      }
    });
  }

  private async work(partition: PartitionId): Promise<void> {
    const queue = this.queues.get(partition) ?? new RenewalQueue();
    while (!queue.isEmpty) await this.send(partition, queue.takeEntry());
    this.queues.delete(partition);
    this.busy.delete(partition);
  }

  private async send(partition: PartitionId, batch: readonly QueuedRenewal[]): Promise<void> {
    try {
      const results = await this.propose(partition, batch);
      for (const [at, { resolve, reject }] of batch.entries()) {
        const result = results[at];
        if (result !== undefined) resolve(result);
        else
          reject(outcomeUnknownError(partition, 'no result was returned for this lease renewal'));
      }
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
  }
}

/** The renewals that are waiting to be proposed in one partition, in order of arrival. */
class RenewalQueue {
  private readonly waiting: QueuedRenewal[] = [];
  private bytes = 0;
  private readonly bytesOf = new Map<string, number>();

  get isEmpty(): boolean {
    return this.waiting.length === 0;
  }

  admits(namespace: string, bytes: number): boolean {
    const own = (this.bytesOf.get(namespace) ?? 0) + bytes;
    if (this.waiting.length >= waitingMax || own > waitingBytesMax / 2) return false;
    return this.bytes + bytes <= waitingBytesMax;
  }

  push(renewal: QueuedRenewal): void {
    this.waiting.push(renewal);
    this.count(renewal, renewal.bytes);
  }

  /** Removes and returns as many renewals as fit into one log entry, and at least one. */
  takeEntry(): readonly QueuedRenewal[] {
    let count = 0;
    let taken = 0;
    let worked = 0;
    for (const { bytes, work } of this.waiting) {
      worked += work;
      const isFull = taken + bytes > entryBytesMax || worked > maxRecordBytesPerCommand;
      if (count === requestsMax || (count > 0 && isFull)) break;
      count += 1;
      taken += bytes;
    }
    const entry = this.waiting.splice(0, count);
    for (const renewal of entry) this.count(renewal, -renewal.bytes);
    return entry;
  }

  private count({ namespace }: QueuedRenewal, bytes: number): void {
    this.bytes += bytes;
    this.bytesOf.set(namespace, (this.bytesOf.get(namespace) ?? 0) + bytes);
  }
}

/**
 * Returns an upper bound on the size of a JSON body when it is escaped as a JSON string, which at
 * most doubles it.
 */
const escapedBytesMax = (body: string): number => Buffer.byteLength(body) * 2;
