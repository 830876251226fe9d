import type { CumulativeLeaderTimeMs } from '@metad/foundation';
import type { StateMachineSettings } from '../machine-settings.js';
import { DeduplicationQueue, type DeduplicationQueueSnapshot } from './deduplication-queue.js';
import type { DeduplicationEntry } from './deduplication-row-store.js';
import {
  ANY_NAMESPACE_NUMBER,
  EvictedCommandIds,
  OVERFLOW_NAMESPACE_NUMBER,
} from './evicted-command-ids.js';

/**
 * Number of queues in the deduplication table over which namespaces are distributed. There is also
 * one extra queue, number 0. It holds the commands applied before the cluster reached feature level
 * 2, carried commands, and the commands of all namespaces after the first 4,096.
 */
const NAMESPACE_QUEUES = 15;

/**
 * Maximum number of expired commands that are evicted from the deduplication table while one log
 * entry is applied. The limit prevents a long pause when many commands expire at once. The
 * remaining commands are evicted at later entries.
 */
const EVICTIONS_PER_ENTRY_MAX = 10_000;

/** Snapshot of the deduplication table, with one element per queue. */
export type DeduplicationSnapshot = readonly DeduplicationQueueSnapshot[];

/**
 * The deduplication table, which makes retries safe by storing the results of recent commands by
 * command id. The table is replicated state, so all replicas change it in the same way at the same
 * log entry.
 *
 * A command is evicted once the deduplication window has passed. Namespaces are spread over several
 * queues. If the table is full, the oldest command of the longest queue is evicted early, so that a
 * busy namespace does not evict the commands of other namespaces. `forgotten` tracks which command
 * ids may have been evicted.
 */
export class DeduplicationTable {
  private readonly queues: DeduplicationQueue[];
  readonly forgotten = new EvictedCommandIds();

  /** A table with `isBrief` recognizes the same retries, but stores no events, records or messages. */
  constructor(
    private readonly hashSeed: number,
    private readonly isBrief = false,
  ) {
    this.queues = [new DeduplicationQueue(hashSeed)];
  }

  get size(): number {
    return this.sumOf(sizeOf);
  }

  /**
   * Looks up an applied command by its id and namespace. Pass a null `namespace` if the cluster's
   * feature level is below 2. At those levels, all namespaces share one set of command ids, which
   * is stored in queue 0.
   */
  find(commandId: string, namespace: string | null): DeduplicationEntry | null {
    const [common] = this.queues as [DeduplicationQueue];
    if (namespace === null) return common.find(commandId, null);
    const number = this.forgotten.knownNumberOf(namespace);
    const own = this.queues[queueNumberOf(number)];
    return own?.find(commandId, number) ?? common.find(commandId, number);
  }

  /**
   * Adds an applied command to the deduplication table. `idsPerNamespace` is true if command ids
   * are scoped by namespace, which is the case from feature level 2 on.
   */
  add(
    command: DeduplicationEntry,
    namespace: string,
    age: CumulativeLeaderTimeMs,
    idsPerNamespace: boolean,
  ): void {
    const number = this.forgotten.numberOf(namespace);
    const queue = this.queueOf(idsPerNamespace ? queueNumberOf(number) : 0);
    if (this.isBrief) queue.addBrief(command, number, age);
    else queue.add(command, number, age);
  }

  /**
   * Adds a command whose namespace is unknown. Only a summary of its result is kept, so that no
   * namespace can read another's records. Must precede all calls of `add`.
   */
  addWithoutNamespace(command: DeduplicationEntry, age: CumulativeLeaderTimeMs): void {
    this.queueOf(0).addBrief(command, ANY_NAMESPACE_NUMBER, age);
  }

  /**
   * Evicts the commands that are older than the deduplication window. If the table still exceeds
   * its size limits, evicts more commands or discards their stored events and records. Called once
   * per log entry. `now` is the current time on the partition's monotonic clock.
   */
  evict(
    now: CumulativeLeaderTimeMs,
    settings: StateMachineSettings,
    idsPerNamespace: boolean,
  ): void {
    const { forgotten } = this;
    const since = now - settings.deduplicationWindowMs;
    let left = idsPerNamespace ? EVICTIONS_PER_ENTRY_MAX : Infinity;
    for (const queue of this.queues) {
      for (; left > 0 && queue.hasCommandOlderThan(since); left -= 1) queue.drop(forgotten);
    }
    while (this.size > settings.commandsRememberedMax) this.largestQueue(sizeOf).drop(forgotten);
    while (this.sumOf(fullOf) > settings.outcomesInFullMax) this.largestQueue(fullOf).shorten();
    while (this.sumOf(bytesOf) > settings.outcomeBytesMax) this.largestQueue(bytesOf).shorten();
  }

  /**
   * Returns true if a command of a namespace that was applied at the log time `time` or later may have
   * been evicted from a full table. Only the longest queue loses a command in that way, and it keeps
   * at least its share of the table until later commands expire.
   */
  mayHaveEvictedSince(namespace: string, time: number, settings: StateMachineSettings): boolean {
    return [0, queueNumberOf(this.forgotten.knownNumberOf(namespace))].some((at) => {
      const queue = this.queues[at];
      if (queue === undefined || queue.hasCommandAppliedBefore(time)) return false;
      return (queue.size + 1) * this.queues.length > settings.commandsRememberedMax;
    });
  }

  /**
   * Discards the events, records and messages from the stored results of a namespace's commands,
   * and from those of the namespaces that share its queues. Retries are still recognized.
   */
  shortenOutcomesOf(namespace: string): void {
    for (const number of [0, queueNumberOf(this.forgotten.knownNumberOf(namespace))]) {
      const queue = this.queues[number];
      while (queue !== undefined && queue.full > 0) queue.shorten();
    }
  }

  /** Returns true if a stored result of a namespace still has the records of a log entry up to `index`. */
  hasFullOutcomeUpTo(namespace: string, index: number): boolean {
    const number = this.forgotten.knownNumberOf(namespace);
    return [0, queueNumberOf(number)].some((at) =>
      this.queues[at]?.hasFullOutcomeUpTo(number, index),
    );
  }

  /** Like `shortenOutcomesOf`, for all namespaces. */
  shortenAllOutcomes(): void {
    for (const queue of this.queues) while (queue.full > 0) queue.shorten();
  }

  /**
   * Takes a snapshot of every deduplication queue. The data is copied only when the snapshot is
   * read.
   */
  image(): DeduplicationSnapshot {
    return this.queues.map((queue) => queue.image());
  }

  /** Returns the queue with the given number, creating it if it does not exist yet. */
  queueOf(account: number): DeduplicationQueue {
    while (this.queues.length <= account) this.queues.push(new DeduplicationQueue(this.hashSeed));
    return this.queues[account] as DeduplicationQueue;
  }

  private sumOf(measure: Measure): number {
    let sum = 0;
    for (const queue of this.queues) sum += measure(queue);
    return sum;
  }

  private largestQueue(measure: Measure): DeduplicationQueue {
    let [most] = this.queues as [DeduplicationQueue];
    for (const queue of this.queues) if (measure(queue) > measure(most)) most = queue;
    return most;
  }
}

type Measure = (queue: DeduplicationQueue) => number;

const sizeOf: Measure = (queue) => queue.size;
const fullOf: Measure = (queue) => queue.full;
const bytesOf: Measure = (queue) => queue.bytes;

const queueNumberOf = (namespace: number): number =>
  namespace === OVERFLOW_NAMESPACE_NUMBER ? 0 : 1 + ((namespace - 1) % NAMESPACE_QUEUES);
