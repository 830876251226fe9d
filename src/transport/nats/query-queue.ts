import type { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { OTHER_NAMESPACES, type ResourceLoad } from '../../limits/resource-load.js';
import { WaitingRequests } from '../../limits/waiting-requests.js';

/** The node starts this many queries, and then reads its connection to the broker again. */
const startsPerTurnMax = 256;
/** The limit for the bodies of all waiting queries. A small body counts as `queryBytesMin`. */
const waitingBytesMax = 64 * 1024 * 1024;
const queryBytesMin = 512;
/** How long a query waits under overload. */
const standingWaitMs = 1_000;
const reviewMs = 100;

export interface QueuedQuery {
  /** The subject of the reply. Its tokens before the last one identify the client. */
  readonly replySubject: string;
  readonly byteLength: number;
  findNamespace(): string | null;
  reject(error: MetadError): void;
}

/**
 * Holds the queries that arrive faster than the node answers them.
 *
 * Without this queue they would wait in the node's connection to the broker, where the node can neither
 * measure the wait nor refuse them. Renewals and Raft's messages would wait behind them, and once the wait
 * exceeded the callers' timeout, the node would compute only replies that nobody expects.
 *
 * Each client has its own queue, and the queues are served in turn. `WaitingRequests` decides when a
 * client's burst has become an overload.
 *
 * Commands have a queue of their own, `CommandIntake`, because their quota tells a burst from a flood at once.
 */
export class QueryQueue<Query extends QueuedQuery> {
  /** The queues by client. */
  private readonly queues = new Map<string, WaitingRequests>();
  /** The queues that are not empty, in the order of their turns. */
  private readonly startable = new Set<WaitingRequests>();
  private startsLeft = startsPerTurnMax;
  private isTurnScheduled = false;
  private waitingBytes = 0;

  constructor(
    private readonly load: ResourceLoad,
    private readonly clock: Pick<Clock, 'after' | 'monotonic'>,
    /** Calls its argument after the event loop has read the sockets. */
    private readonly afterTurn: (callback: () => void) => void = setImmediate,
  ) {}

  /** Passes the query to `handle`, at once or in a later turn of the event loop, or rejects it. */
  run(query: Query, handle: (query: Query) => void): void {
    if (this.startsLeft > 0) return this.start(query, handle);
    this.scheduleTurn();
    const since = this.clock.monotonic();
    const queue = this.queueOf(query);
    const bytes = Math.max(queryBytesMin, query.byteLength);
    // The oldest queries are refused instead of this one, because their callers are the first to time out.
    if (queue.isFull(since)) queue.failLongWaiting(since);
    if (this.waitingBytes + bytes > waitingBytesMax) return refuse(query, queue);
    this.waitingBytes += bytes;
    const start = (): void => {
      this.waitingBytes -= bytes;
      queue.load.countCompletion();
      this.start(query, handle);
    };
    const fail = (): void => {
      this.waitingBytes -= bytes;
      refuse(query, queue);
    };
    queue.add({ commandId: null, since, start, fail }, false);
    this.startable.add(queue);
  }

  private start(query: Query, handle: (query: Query) => void): void {
    this.startsLeft -= 1;
    handle(query);
  }

  private queueOf({ replySubject }: Query): WaitingRequests {
    const client = replySubject.slice(0, replySubject.lastIndexOf('.') + 1);
    let queue = this.queues.get(client);
    if (queue === undefined) {
      if (this.queues.size === 0) this.clock.after(reviewMs, this.review);
      this.queues.set(client, (queue = new WaitingRequests(this.load, client, standingWaitMs)));
    }
    return queue;
  }

  private scheduleTurn(): void {
    if (this.isTurnScheduled) return;
    this.isTurnScheduled = true;
    this.afterTurn(this.startWaiting);
  }

  private readonly startWaiting = (): void => {
    this.isTurnScheduled = false;
    this.startsLeft = startsPerTurnMax;
    for (const queue of this.startable) {
      if (this.startsLeft === 0) return this.scheduleTurn();
      this.startable.delete(queue);
      queue.startNext();
      if (queue.size > 0) this.startable.add(queue);
    }
  };

  private readonly review = (): void => {
    const now = this.clock.monotonic();
    for (const [client, queue] of this.queues) {
      queue.review(now);
      if (queue.size === 0) this.queues.delete(client);
    }
    if (this.queues.size > 0) this.clock.after(reviewMs, this.review);
  };
}

function refuse(query: QueuedQuery, { load }: WaitingRequests): void {
  query.reject(load.refuseBacklog(query.findNamespace() ?? OTHER_NAMESPACES, 'the client'));
}
