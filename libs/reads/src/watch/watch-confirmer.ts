import { MetadError, parseWithSchema } from '@metad/contract';
import { delay, type Clock, type PartitionId } from '@metad/foundation';
import { partitionsForFilter, type WatchFilter } from '@metad/kinds/queries';
import type { NamedReaders } from '@metad/state-machine';
import { z } from 'zod';
import type { InboxDelivery } from './inbox-delivery.js';
import type { WatchSessions } from './session/watch-sessions.js';
import type { Watcher } from './session/watcher.js';
import type { SnapshotBarrier } from './snapshot-barrier.js';
import type { WatchPartitionStatusSource } from './watch-ports.js';

/** Requests are collected for this long, which limits the load on the leaders. */
const collectMs = 20;
/** Time for which a confirmation waits until its watch has been sent the confirmed entries. */
const deliveryMsMax = 2_000;
const deliveryCheckMs = 10;
/** Maximum number of unanswered requests of one watch. Further ones fail with OVERLOADED. */
const pendingMax = 8;

const requestSchema = z.strictObject({
  confirm: z.string(),
  inbox: z.string(),
  // The transport passes the request only to this node.
  node: z.string(),
  token: z.string().min(1).max(64),
});

type Indexes = ReadonlyMap<PartitionId, number>;

/** The requests that have arrived since the leaders were last asked. */
interface Round {
  readonly started: Promise<void>;
  readonly byFilter: Map<string, Promise<Indexes>>;
}

/**
 * Proves to a consumer that its watch has every write that took effect before its request.
 *
 * The proof is a `progress` message with the request's token. It travels in the watch's stream, so
 * a consumer that handles messages in order has applied those writes when it reads the token.
 *
 * A request never joins a round that has started, because the leaders may have answered that round
 * before the request was sent. Watches with equal filters share one read barrier, and the barriers
 * of a round start together, so that Raft combines their read indexes.
 */
export class WatchConfirmer {
  private nextRound: Round | null = null;
  private readonly pending = new WeakMap<Watcher, number>();

  constructor(
    private readonly inboxDelivery: Pick<InboxDelivery, 'find'>,
    private readonly sessions: Pick<WatchSessions, 'sendProgressAfter'>,
    private readonly snapshotBarrier: Pick<SnapshotBarrier, 'wait'>,
    private readonly partitions: WatchPartitionStatusSource,
    private readonly clock: Clock,
    private readonly readers: Pick<NamedReaders, 'register'>,
    private readonly collectFor = (ms: number): Promise<void> => delay(clock, ms),
  ) {}

  /** Throws INVALID_ARGUMENT, NOT_FOUND, OVERLOADED, NO_LEADER or POSITION_NOT_REACHED. */
  async confirm(scope: string, request: Readonly<Record<string, unknown>>): Promise<object> {
    const { confirm: watchId, inbox, token } = parseWithSchema(requestSchema, request);
    const watcher = this.inboxDelivery.find(scope, watchId, inbox);
    if (watcher === null) throw notOpenError();
    const pending = this.pending.get(watcher) ?? 0;
    if (pending >= pendingMax) {
      const message = `the watch already waits for ${pendingMax} confirmations`;
      throw new MetadError('OVERLOADED', message, { limit: 'confirmations', max: pendingMax });
    }
    this.pending.set(watcher, pending + 1);
    try {
      // The barrier must not start earlier; see rule 1 of `NamedReaders`.
      if (watcher.named) await this.readers.register(watcher.namespace, watcher.named.reader);
      await this.deliver(watcher, await this.joinNextRound(watcher.filter), token);
      return { watchId };
    } finally {
      this.pending.set(watcher, (this.pending.get(watcher) ?? 1) - 1);
    }
  }

  private joinNextRound(filter: WatchFilter): Promise<Indexes> {
    const { started, byFilter } = (this.nextRound ??= {
      started: this.collectFor(collectMs).then(() => void (this.nextRound = null)),
      byFilter: new Map<string, Promise<Indexes>>(),
    });
    let indexes = byFilter.get(filter.key);
    if (indexes === undefined) {
      indexes = started.then(() =>
        this.snapshotBarrier.wait(partitionsForFilter(filter, this.partitions), filter),
      );
      byFilter.set(filter.key, indexes);
    }
    return indexes;
  }

  private async deliver(watcher: Watcher, indexes: Indexes, token: string): Promise<void> {
    const { clock } = this;
    const endsAt = clock.monotonic() + deliveryMsMax;
    while (!this.sessions.sendProgressAfter(watcher, indexes, { confirmed: token })) {
      if (watcher.ended) throw notOpenError();
      if (clock.monotonic() >= endsAt) {
        const message = `the watch has not caught up with the leaders within ${deliveryMsMax} ms`;
        throw new MetadError('POSITION_NOT_REACHED', message, { retryAfterMs: 100 });
      }
      await delay(clock, deliveryCheckMs);
    }
  }
}

const notOpenError = (): MetadError =>
  new MetadError('NOT_FOUND', 'this node has no open watch with that id and inbox');
