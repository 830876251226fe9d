import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';
import { isLocked, type LockedResult } from '../transaction-results.js';
import type { TransactionsView } from '../transactions-view.js';
import { lockWaitError } from './transaction-errors.js';

/** An entry that must not be applied while one of its keys is locked. */
export interface QueuedEntry<Result> {
  readonly namespace: string;
  /** Partition keys. An entry without keys waits only for the parts that its results name. */
  readonly keys: readonly string[];
  /** Proposes the entry before it returns, or throws. It is called again after a `locked` result. */
  readonly propose: (hasWaited: boolean) => Promise<Result | LockedResult>;
  /** Returns true if the entry is expected to lock its keys, so that later ones await its result. */
  readonly opensPart?: (hasWaited: boolean) => boolean;
  /** Called when the entry begins to wait. */
  readonly onWait?: (() => void) | undefined;
}

interface Waiter {
  readonly entry: QueuedEntry<unknown>;
  readonly ticket: number;
  /** The entry's keys, qualified by its namespace. */
  readonly names: readonly string[];
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** `overdue` is `proposed` after the time limit. */
  state: 'waiting' | 'proposed' | 'overdue' | 'ended';
  /** The part for which the entry last had to wait. */
  blocker: LogIndex | null;
  /** Null until the entry has to wait. */
  cancelTimer: (() => void) | null;
}

/**
 * Orders the entries that need the same keys of one partition, in the leader's memory. The state
 * machine enforces the locks; the queue only provides fairness and keeps futile entries out of the log.
 *
 * An entry is proposed when it is the oldest for each of its keys and none is locked, so neither
 * commands nor parts can starve. The quota `commands` and the limit on open parts bound the queue.
 */
export class KeyQueue {
  /** The waiters for each key, in order of their tickets. */
  private readonly rows = new Map<string, Waiter[]>();
  /** For each open part, the waiters that are first in their rows and wait for it. */
  private readonly blocked = new Map<LogIndex, Set<Waiter>>();
  /** The parts whose `resolve` is in flight. */
  private readonly resolving = new Set<LogIndex>();
  private lastTicket = 0;

  constructor(
    private readonly partition: PartitionId,
    private readonly view: TransactionsView,
    private readonly clock: Clock,
  ) {}

  get isIdle(): boolean {
    return this.rows.size + this.view.openPartCount === 0;
  }

  /** Reserves a place for an entry that bypasses an idle queue, in case its result is `locked`. */
  takeTicket(): number {
    return (this.lastTicket += 1);
  }

  /** Resolves with the entry's first result that is not `locked`. Fails after `lockWaitMs`. */
  run<Result>(
    entry: QueuedEntry<Result>,
    ticket: number = this.takeTicket(),
    blocker: LogIndex | null = null,
  ): Promise<Result> {
    return new Promise<unknown>((resolve, reject) => {
      const names = [...new Set(entry.keys)].map((key) => `${entry.namespace}/${key}`);
      this.enter({
        entry,
        ticket,
        names,
        resolve,
        reject,
        state: 'waiting',
        blocker,
        cancelTimer: null,
      });
    }) as Promise<Result>;
  }

  /** Proposes a part's waiters directly behind its `resolve`, so that they share one commit. */
  followResolve(part: LogIndex, proposal: Promise<unknown>): void {
    const end = (): void => void this.resolving.delete(part);
    this.resolving.add(part);
    proposal.then(end, end);
    this.wake(part);
  }

  private enter(waiter: Waiter): void {
    for (const name of waiter.names) {
      const row = this.rows.get(name) ?? [];
      const before = row.findLastIndex(({ ticket }) => ticket <= waiter.ticket);
      if (row[before] !== waiter) row.splice(before + 1, 0, waiter);
      this.rows.set(name, row);
    }
    if (waiter.blocker !== null) this.beginWait(waiter);
    this.advance([waiter]);
    if (waiter.state === 'waiting') this.beginWait(waiter);
  }

  private beginWait(waiter: Waiter): void {
    if (waiter.cancelTimer !== null) return;
    waiter.cancelTimer = this.clock.after(TRANSACTION_LIMITS.lockWaitMs, () => {
      if (waiter.state === 'proposed') waiter.state = 'overdue';
      else this.fail(waiter, lockWaitError(this.partition));
    });
    waiter.entry.onWait?.();
  }

  /** Proposes those candidates whose turn has come, and then their successors. */
  private advance(candidates: Waiter[]): void {
    for (const waiter of candidates) {
      if (waiter.state !== 'waiting') continue;
      if (waiter.names.some((name) => this.rows.get(name)?.[0] !== waiter)) continue;
      waiter.blocker = this.blockerOf(waiter);
      if (waiter.blocker !== null) this.waitersOf(waiter.blocker).add(waiter);
      else if (!this.propose(waiter)) candidates.push(...this.leaveRows(waiter));
    }
  }

  private blockerOf({ entry: { namespace, keys }, blocker }: Waiter): LogIndex | null {
    const parts = keys.map((key) => this.view.partLocking(namespace, key));
    if (blocker !== null) parts.unshift(this.view.openPart(blocker));
    return parts.find((part) => part !== null && !this.resolving.has(part.index))?.index ?? null;
  }

  private waitersOf(part: LogIndex): Set<Waiter> {
    let waiters = this.blocked.get(part);
    if (waiters === undefined) {
      this.blocked.set(part, (waiters = new Set()));
      // The promise defers the proposals until the state machine has finished the entry.
      void new Promise<void>((resolve) => this.view.whenResolved(part, resolve)).then(() => {
        this.wake(part);
        this.blocked.delete(part);
      });
    }
    return waiters;
  }

  private wake(part: LogIndex): void {
    const waiters = this.blocked.get(part);
    if (waiters === undefined) return;
    const candidates = [...waiters];
    waiters.clear();
    this.advance(candidates);
  }

  /** Returns true if the waiter keeps its place until its result is known. */
  private propose(waiter: Waiter): boolean {
    const hasWaited = waiter.cancelTimer !== null;
    let keepsPlace = false;
    waiter.state = 'proposed';
    // The executor turns an exception into a rejection.
    new Promise((resolve) => {
      keepsPlace = waiter.entry.opensPart?.(hasWaited) ?? false;
      resolve(waiter.entry.propose(hasWaited));
    }).then(
      (result) => this.settle(waiter, result),
      (error: unknown) => this.fail(waiter, error),
    );
    return keepsPlace;
  }

  private settle(waiter: Waiter, result: unknown): void {
    if (typeof result !== 'object' || result === null || !isLocked(result)) {
      waiter.resolve(result);
      this.end(waiter);
    } else if (waiter.state === 'overdue') {
      this.fail(waiter, lockWaitError(this.partition));
    } else {
      waiter.state = 'waiting';
      waiter.blocker = result.by;
      this.enter(waiter);
    }
  }

  private fail(waiter: Waiter, error: unknown): void {
    waiter.reject(error);
    this.end(waiter);
  }

  private end(waiter: Waiter): void {
    waiter.state = 'ended';
    waiter.cancelTimer?.();
    if (waiter.blocker !== null) this.blocked.get(waiter.blocker)?.delete(waiter);
    this.advance(this.leaveRows(waiter));
  }

  /** Returns the waiters that have become the first of a row. */
  private leaveRows(waiter: Waiter): Waiter[] {
    return waiter.names.flatMap((name) => {
      const row = this.rows.get(name) ?? [];
      const at = row.indexOf(waiter);
      if (at >= 0) row.splice(at, 1);
      if (row.length === 0) this.rows.delete(name);
      return at === 0 ? row.slice(0, 1) : [];
    });
  }
}
