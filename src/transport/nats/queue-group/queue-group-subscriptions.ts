import type { Clock } from '@metad/foundation';
import { queueNameOf } from './group-status.js';

/** A request without a lease waits this long, so that its reply does not beat the majority's. */
const replyDelayMs = 400;
/** A request that must not run twice waits this long for a lease. */
const leaseWaitMs = 2_000;
const reviewEveryMs = 50;
/**
 * The number of reads that a node serves from a group that it has left. After a short stall, no other
 * node has a copy of them. After a long one, the whole backlog would delay the current requests.
 */
const lateReadsMax = 256;
/** Further requests that arrive without a lease get no reply. */
const waitingMax = 16_384;
const waitingBytesMax = 64 * 1024 ** 2;

interface SizedMessage {
  readonly data: Uint8Array;
}

/** Handles the messages of one subject. */
export interface GroupReceiver<Message> {
  /** The name of the queue in group 0. */
  readonly queue: string;
  /** True if a node subscribes to the subject only while it leads a partition. */
  readonly isOfLeader: boolean;
  /** True if a message takes effect without Raft, so that only a majority's lease may cover it. */
  readonly needsMajority?: boolean;
  /** A `read` changes nothing. A `command` takes effect only in a partition that has a majority. */
  typeOf(message: Message): 'read' | 'command' | 'other';
  /** If another node `mayHaveCopy` of the request, the reply must not say that it had no effect. */
  receive(message: Message, mayHaveCopy: boolean): void;
  /** Answers a request on which this node does not act, although another node may. */
  refuse(message: Message): void;
}

export interface GroupSubscription {
  /** Unsubscribes, and resolves when the messages that were on their way have been delivered. */
  drain(): Promise<unknown>;
}

/** The node's current queue group, and whether it may act on that group's requests. */
export interface GroupLease {
  readonly group: number;
  readonly hasLease: boolean;
  readonly hasMajorityLease: boolean;
  readonly isIsolated: boolean;
}

const covers = <Message>(lease: GroupLease, receiver: GroupReceiver<Message>): boolean =>
  receiver.needsMajority === true ? lease.hasMajorityLease : lease.hasLease;

type Subscribe<Message> = (
  subject: string,
  queue: string,
  onMessage: (message: Message) => void,
) => GroupSubscription;

interface Entry<Message> {
  readonly receiver: GroupReceiver<Message>;
  subscription: GroupSubscription | null;
}

interface Waiting<Message> {
  readonly receiver: GroupReceiver<Message>;
  readonly message: Message;
  readonly group: number;
  readonly since: number;
}

/**
 * Keeps a node's queue subscriptions in the agreed group, and passes a request on only under a lease
 * for the group in which it arrived. Other requests wait for a lease. Once the node has left their
 * group, it refuses all but some reads.
 *
 * A leader's subscriptions stay open while the node changes groups, so that its clients notice
 * nothing. Only a later leader can have a copy of their requests, and then this node commits none.
 */
export class QueueGroupSubscriptions<Message extends SizedMessage> {
  /** Until the nodes use leases, there is only group 0. */
  lease: GroupLease = { group: 0, hasLease: true, hasMajorityLease: true, isIsolated: false };
  onListeningChange = (): void => undefined;
  private readonly entries = new Map<string, Entry<Message>>();
  /** The group in which the node subscribes, or null between two groups. */
  private joined: number | null = 0;
  /** The last group that the node left while it still had its lease. */
  private leftWithLease: number | null = null;
  private hasServed = false;
  private sharedSubjects = 0;
  private lateReads = 0;
  private waiting: Waiting<Message>[] = [];
  private waitingBytes = 0;
  private cancelReview: (() => void) | null = null;

  constructor(
    private readonly subscribe: Subscribe<Message>,
    private readonly clock: Pick<Clock, 'monotonic' | 'after'>,
  ) {}

  get subjects(): string[] {
    return [...this.entries.keys()];
  }

  /** False while the node starts, although it may lead. It is then often too busy to answer. */
  get isListening(): boolean {
    return this.hasServed && this.entries.size > 0;
  }

  /** True if the node has subjects that all nodes share. */
  get isServing(): boolean {
    return this.sharedSubjects > 0;
  }

  get hasJoined(): boolean {
    return this.joined !== null;
  }

  /** The number of requests that are waiting for a lease. */
  get pending(): number {
    return this.waiting.length;
  }

  add(subject: string, receiver: GroupReceiver<Message>): void {
    if (this.entries.has(subject)) return;
    const entry = { receiver, subscription: null };
    const wasListening = this.isListening;
    this.hasServed ||= !receiver.isOfLeader;
    if (!receiver.isOfLeader) this.sharedSubjects += 1;
    this.entries.set(subject, entry);
    if (this.joined !== null) this.open(subject, entry, this.joined);
    if (this.isListening !== wasListening) this.onListeningChange();
  }

  async remove(subject: string): Promise<void> {
    const entry = this.entries.get(subject);
    if (entry === undefined) return;
    this.entries.delete(subject);
    if (!entry.receiver.isOfLeader) this.sharedSubjects -= 1;
    await this.close(entry);
    if (this.entries.size === 0) this.onListeningChange();
  }

  /** Closes the subscriptions that all nodes share. */
  async leave(): Promise<void> {
    const group = this.joined;
    this.joined = null;
    this.lateReads = 0;
    const shared = [...this.entries.values()].filter(({ receiver }) => !receiver.isOfLeader);
    await Promise.all(shared.map((entry) => this.close(entry)));
    this.leftWithLease = this.lease.hasLease ? group : null;
  }

  join(group: number): void {
    this.joined = group;
    for (const [subject, entry] of this.entries) {
      void this.close(entry);
      this.open(subject, entry, group);
    }
    this.review();
  }

  /** Passes on the requests that a new lease covers, or else refuses them. */
  onLease(coversThePast: boolean): void {
    if (coversThePast) return this.review();
    for (const { receiver, message } of this.takeWaiting()) receiver.refuse(message);
  }

  private open(subject: string, entry: Entry<Message>, group: number): void {
    const { receiver } = entry;
    entry.subscription = this.subscribe(subject, queueNameOf(receiver.queue, group), (message) => {
      const { lease } = this;
      if (lease.group === group && covers(lease, receiver)) return receiver.receive(message, false);
      const request = { receiver, message, group, since: this.clock.monotonic() };
      if (!this.tryToEnd(request, false)) this.wait(request);
    });
  }

  private async close(entry: Entry<Message>): Promise<void> {
    const { subscription } = entry;
    entry.subscription = null;
    await subscription?.drain();
  }

  private wait(request: Waiting<Message>): void {
    const bytes = this.waitingBytes + request.message.data.length;
    if (this.waiting.length >= waitingMax || bytes > waitingBytesMax) return;
    this.waiting.push(request);
    this.waitingBytes = bytes;
    this.cancelReview ??= this.clock.after(reviewEveryMs, () => this.review());
  }

  private takeWaiting(): Waiting<Message>[] {
    this.cancelReview?.();
    this.cancelReview = null;
    this.waitingBytes = 0;
    return this.waiting.splice(0);
  }

  private review(): void {
    const { isIsolated } = this.lease;
    for (const request of this.takeWaiting()) {
      if (!this.tryToEnd(request, isIsolated)) this.wait(request);
    }
  }

  /** Passes a request on or refuses it. Returns false if it must wait. */
  private tryToEnd(request: Waiting<Message>, isIsolated: boolean): boolean {
    const { receiver, message, group, since } = request;
    const { lease } = this;
    const isCurrent = group === lease.group;
    const isKept = isCurrent || (receiver.isOfLeader && group === this.leftWithLease);
    if (isKept && covers(lease, receiver)) {
      receiver.receive(message, !isCurrent);
      return true;
    }
    const waitedMs = this.clock.monotonic() - since;
    if (waitedMs < replyDelayMs) return false;
    const type = receiver.typeOf(message);
    // A majority that an isolated node cannot reach has no leader in common with that node.
    const mayAct = isKept
      ? type === 'read' || (type === 'command' && isIsolated)
      : type === 'read' && (this.lateReads += 1) <= lateReadsMax;
    if (mayAct) receiver.receive(message, true);
    else if (isKept && waitedMs < leaseWaitMs && !isIsolated) return false;
    else receiver.refuse(message);
    return true;
  }
}
