import type { LogAge } from '@metad/foundation';
import type { MachineSettings } from '../machine-settings.js';
import { DeduplicationQueue, type DeduplicationQueueSnapshot } from './command-queue.js';
import type { DeduplicationEntry } from './command-rows.js';
import { EvictedCommandIds, SHARED_NAMESPACE_NUMBER } from './evicted-command-ids.js';

/**
 * Number of queues that namespaces are spread over. An additional queue, number 0, holds commands
 * from before feature level 2 and from namespaces that have no number of their own.
 */
const NAMESPACE_QUEUES = 15;

/**
 * Maximum number of expired commands that one log entry evicts. A whole day's commands may expire
 * at once, so later entries evict the rest.
 */
const EVICTIONS_PER_ENTRY_MAX = 10_000;

/** Snapshot of the deduplication table, with one element per queue. */
export type DeduplicationSnapshot = readonly DeduplicationQueueSnapshot[];

/**
 * The deduplication table, which makes retries safe by storing the outcomes of recent commands by
 * command id. The table is replicated state: all replicas add, shorten and evict the same commands
 * at the same log entry.
 *
 * A command is evicted once the deduplication window has passed. If the table is full, the oldest
 * command of the longest queue is evicted early. Namespaces are spread over the queues, so that a
 * busy namespace does not evict the commands of the others. `forgotten` tracks which ids may have
 * been evicted.
 */
export class DeduplicationTable {
  private readonly queues: DeduplicationQueue[];
  readonly forgotten = new EvictedCommandIds();

  constructor(private readonly hashSeed: number) {
    this.queues = [new DeduplicationQueue(hashSeed)];
  }

  get size(): number {
    return this.sumOf(sizeOf);
  }

  /**
   * Looks up a command by its id and namespace. A null `namespace` matches any namespace and
   * searches only queue 0, because below feature level 2 all namespaces share that queue and one id
   * space.
   */
  find(commandId: string, namespace: string | null): DeduplicationEntry | null {
    const [common] = this.queues as [DeduplicationQueue];
    if (namespace === null) return common.find(commandId, null);
    const number = this.forgotten.knownNumberOf(namespace);
    const own = this.queues[queueNumberOf(number)];
    return own?.find(commandId, number) ?? common.find(commandId, number);
  }

  /** Adds an applied command. `idsPerNamespace` is true from feature level 2 on. */
  add(command: DeduplicationEntry, namespace: string, age: LogAge, idsPerNamespace: boolean): void {
    const number = this.forgotten.numberOf(namespace);
    this.queueOf(idsPerNamespace ? queueNumberOf(number) : 0).add(command, number, age);
  }

  /**
   * Evicts the commands that have expired at partition age `now`, and evicts or shortens others to
   * meet the size limits. Called once per log entry. `idsPerNamespace` is true from feature level 2
   * on.
   */
  evict(now: LogAge, settings: MachineSettings, idsPerNamespace: boolean): void {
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

  /** Takes a snapshot of every queue. Pins pages and chunks, and copies them only when read. */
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
  namespace === SHARED_NAMESPACE_NUMBER ? 0 : 1 + ((namespace - 1) % NAMESPACE_QUEUES);
