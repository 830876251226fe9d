import type { LogAge } from '@metad/foundation';
import type { MachineSettings } from '../machine-settings.js';
import { CommandQueue, type QueueImage } from './command-queue.js';
import type { RememberedCommand } from './command-rows.js';
import { ForgottenCommands, SHARED } from './forgotten-commands.js';

/** Beside that of the namespaces that are not told apart, and of what came before level 2. */
const ACCOUNTS = 15;

/** Forgotten by one entry for their age; the others by those after it: there may be a day's. */
const OLD_MAX = 10_000;

/** By account. */
export type RememberedImage = readonly QueueImage[];

/**
 * The outcomes of recent commands by their ids: what makes a retry safe. Part of the replicated
 * state: all replicas remember, shorten and forget the same commands at the same entry.
 *
 * A command is forgotten when the partition has aged by the window since; earlier only if there
 * are too many: then the oldest of the account that has the most. Namespaces spread over the
 * accounts, so that one with many commands does not make the others' forgotten. `forgotten` tells
 * which ids may have been here.
 */
export class RememberedCommands {
  private readonly queues: CommandQueue[];
  readonly forgotten = new ForgottenCommands();

  constructor(private readonly hashSeed: number) {
    this.queues = [new CommandQueue(hashSeed)];
  }

  get size(): number {
    return this.sumOf(sizeOf);
  }

  /**
   * `namespace`: the one that the command was sent to; null for any, which looks into the first
   * account alone: below level 2 there is no other, and an id is used once by all of them.
   */
  find(commandId: string, namespace: string | null): RememberedCommand | null {
    const [common] = this.queues as [CommandQueue];
    if (namespace === null) return common.find(commandId, null);
    const number = this.forgotten.knownNumberOf(namespace);
    const own = this.queues[accountOf(number)];
    return own?.find(commandId, number) ?? common.find(commandId, number);
  }

  /** `isApart`: from level 2 on. */
  add(command: RememberedCommand, namespace: string, age: LogAge, isApart: boolean): void {
    const number = this.forgotten.numberOf(namespace);
    this.queueOf(isApart ? accountOf(number) : 0).add(command, number, age);
  }

  /**
   * Forgets and shortens what is too old or too much at age `now`: once for every entry. `isApart`:
   * see `add`.
   */
  forget(now: LogAge, settings: MachineSettings, isApart: boolean): void {
    const { forgotten } = this;
    const since = now - settings.deduplicationWindowMs;
    let left = isApart ? OLD_MAX : Infinity;
    for (const queue of this.queues) {
      for (; left > 0 && queue.isSince(since); left -= 1) queue.drop(forgotten);
    }
    while (this.size > settings.commandsRememberedMax) this.most(sizeOf).drop(forgotten);
    while (this.sumOf(fullOf) > settings.outcomesInFullMax) this.most(fullOf).shorten();
    while (this.sumOf(bytesOf) > settings.outcomeBytesMax) this.most(bytesOf).shorten();
  }

  /** Holds pages and chunks, and copies nothing before it is read. */
  image(): RememberedImage {
    return this.queues.map((queue) => queue.image());
  }

  /** An empty one, to be filled from an image. */
  queueOf(account: number): CommandQueue {
    while (this.queues.length <= account) this.queues.push(new CommandQueue(this.hashSeed));
    return this.queues[account] as CommandQueue;
  }

  private sumOf(measure: Measure): number {
    let sum = 0;
    for (const queue of this.queues) sum += measure(queue);
    return sum;
  }

  private most(measure: Measure): CommandQueue {
    let [most] = this.queues as [CommandQueue];
    for (const queue of this.queues) if (measure(queue) > measure(most)) most = queue;
    return most;
  }
}

type Measure = (queue: CommandQueue) => number;

const sizeOf: Measure = (queue) => queue.size;
const fullOf: Measure = (queue) => queue.full;
const bytesOf: Measure = (queue) => queue.bytes;

const accountOf = (namespace: number): number =>
  namespace === SHARED ? 0 : 1 + ((namespace - 1) % ACCOUNTS);
