import { MetadError } from '@metad/contract';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import {
  coversSelection,
  mergeSelectors,
  type ChangeSelection,
  type LogReader,
} from '@metad/reads';
import type { ReplicaAccess } from '../replica-ports.js';
import type { EntryBatch, RequestOf } from './protocol.js';
import type { RemoteEntrySource } from './remote-entry-source.js';

/** Pause between two polls of a partition once every replica has failed. */
const unreachablePauseMs = 1_000;

/** Maximum number of different selections in a poll, which limits the size of the request. */
const selectionsMax = 4;

interface FollowedPartition {
  readonly partition: PartitionId;
  readonly readers: Set<LogReader>;
  /** The time at which the first reader was added, or the local replica arrived or left. */
  since: number;
  /** The index up to which polls have fetched the log, or null to start at the replica's head. */
  cursor: LogIndex | null;
  /** The node that answered the last poll. It keeps the entries after `cursor` in memory. */
  node: string | undefined;
  /** The open poll that covers the partition, if there is one. */
  poll: Poll | null;
  /** The nodes whose polls have failed since the last one that succeeded. */
  readonly failedNodes: Set<string>;
  /** The time since which every replica has failed, or null. */
  unreachableSince: number | null;
  /** The earliest time at which the partition may be polled again after a failure. */
  retryAt: number;
}

/** An open poll, with the selection that it sent for each of its partitions. */
type Poll = Map<FollowedPartition, ChangeSelection | null>;

type PollGroup = RequestOf<'poll'>['groups'][number];

/**
 * Fetches the new entries of followed partitions that this node does not hold. One long poll per
 * node covers all partitions that are read from that node. A new poll replaces the open one when a
 * partition is added or its readers need more changes.
 */
export class PartitionFollower {
  private readonly followed = new Map<PartitionId, FollowedPartition>();
  /** The newest open poll of each node. */
  private readonly polls = new Map<string, Poll>();
  private isScheduled = false;
  private cancelRetry: (() => void) | null = null;

  constructor(
    private readonly remote: RemoteEntrySource,
    private readonly access: Pick<ReplicaAccess, 'isLocal'>,
    private readonly clock: Clock,
    private readonly onError: (error: unknown) => void,
  ) {}

  follow(partition: PartitionId, reader: LogReader): void {
    const followed = this.followed.get(partition) ?? {
      partition,
      readers: new Set(),
      since: this.clock.monotonic(),
      cursor: null,
      node: undefined,
      poll: null,
      failedNodes: new Set(),
      unreachableSince: null,
      retryAt: -Infinity,
    };
    this.followed.set(partition, followed);
    followed.readers.add(reader);
    if (!this.access.isLocal(partition)) this.schedule();
  }

  release(reader: LogReader, partition?: PartitionId): void {
    for (const id of partition === undefined ? this.followed.keys() : [partition]) {
      const readers = this.followed.get(id)?.readers;
      if (readers?.delete(reader) && readers.size === 0) this.followed.delete(id);
    }
  }

  /** Starts or stops polling a partition whose local replica has left or arrived. */
  localChanged(partition: PartitionId): void {
    const followed = this.followed.get(partition);
    if (followed === undefined) return;
    followed.cursor = null;
    followed.since = this.clock.monotonic();
    this.noteSuccess(followed);
    this.schedule();
  }

  /** Returns the time from which polls should have covered a partition, or null if none does. */
  followedSince(partition: PartitionId): number | null {
    return this.followed.get(partition)?.since ?? null;
  }

  unreachableFor(ms: number): PartitionId[] {
    const limit = this.clock.monotonic() - ms;
    return [...this.followed.values()]
      .filter(({ unreachableSince }) => unreachableSince !== null && unreachableSince <= limit)
      .map(({ partition }) => partition);
  }

  stop(): void {
    this.followed.clear();
    this.cancelRetry?.();
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(() => {
      this.isScheduled = false;
      this.pollUncovered();
    });
  }

  /** Assigns each partition that no open poll covers to its best replica, and polls those nodes. */
  private pollUncovered(): void {
    const now = this.clock.monotonic();
    const added = new Map<string, FollowedPartition[]>();
    let retryAt = Infinity;
    for (const followed of this.followed.values()) {
      if (this.access.isLocal(followed.partition)) this.noteSuccess(followed);
      else if (!isCovered(followed)) {
        followed.poll = null;
        const [node] = this.remote.chooser.candidates(followed.partition, followed.node);
        if (node === undefined && followed.retryAt <= now) this.noteFailure(followed, null);
        if (node === undefined || followed.retryAt > now) {
          retryAt = Math.min(retryAt, followed.retryAt);
        } else added.set(node, [...(added.get(node) ?? []), followed]);
      }
    }
    for (const [node, partitions] of added) void this.poll(node, partitions);
    this.cancelRetry?.();
    if (retryAt === Infinity) this.cancelRetry = null;
    else this.cancelRetry = this.clock.after(retryAt - now, () => this.schedule());
  }

  private async poll(node: string, added: readonly FollowedPartition[]): Promise<void> {
    const replaced = this.polls.get(node);
    const kept = [...(replaced?.keys() ?? [])].filter(
      (one) => one.poll === replaced && one.readers.size > 0 && !this.access.isLocal(one.partition),
    );
    const poll: Poll = new Map([...kept, ...added].map((one) => [one, selectionOf(one.readers)]));
    limitSelections(poll);
    const selections = new Map(Array.from(poll, ([one, selection]) => [one.partition, selection]));
    for (const followed of poll.keys()) followed.poll = poll;
    this.polls.set(node, poll);

    let batches: readonly EntryBatch[] = [];
    try {
      const selectionFor = (partition: PartitionId) => selections.get(partition) ?? null;
      batches = await this.remote.fetchBatches(node, requestOf(poll), selectionFor);
    } catch (error) {
      this.remote.chooser.noteFailure(node);
      if (!(error instanceof MetadError)) this.onError(error);
    }

    if (this.polls.get(node) === poll) this.polls.delete(node);
    const byPartition = new Map(batches.map((batch) => [batch.partition, batch]));
    for (const followed of poll.keys()) {
      if (followed.poll !== poll) continue;
      followed.poll = null;
      const batch = byPartition.get(followed.partition);
      if (batch === undefined) this.noteFailure(followed, node);
      else {
        followed.node = node;
        followed.cursor = batch.entries.at(-1)?.index ?? batch.after;
        this.noteSuccess(followed);
      }
    }
    this.schedule();
  }

  private noteSuccess(followed: FollowedPartition): void {
    followed.failedNodes.clear();
    followed.unreachableSince = null;
    followed.retryAt = -Infinity;
  }

  /** Records a failed poll of `node`, or, if `node` is null, that there is no replica to poll. */
  private noteFailure(followed: FollowedPartition, node: string | null): void {
    const { partition, failedNodes } = followed;
    const now = this.clock.monotonic();
    if (node !== null) {
      failedNodes.add(node);
      this.remote.chooser.noteFailure(node, partition);
    }
    const [next] = this.remote.chooser.candidates(partition, followed.node);
    if (next !== undefined && !failedNodes.has(next)) return;
    followed.unreachableSince ??= now;
    followed.retryAt = now + unreachablePauseMs;
  }
}

/** Returns true if an open poll fetches every change that the partition's readers need. */
function isCovered(followed: FollowedPartition): boolean {
  const polled = followed.poll?.get(followed);
  if (polled === undefined) return false;
  return [...followed.readers].every(({ selection = null }) => coversSelection(polled, selection));
}

/** Returns the selection that satisfies all readers, or null if one needs complete entries. */
function selectionOf(readers: ReadonlySet<LogReader>): ChangeSelection | null {
  const selections = [...readers].map(({ selection }) => selection);
  if (!selections.every((selection) => selection !== undefined)) return null;
  const [first = [], ...others] = selections.filter((selection) => selection.length > 0);
  return others.length === 0 ? first : mergeSelectors(selections.flat());
}

/** Replaces the selections of a poll by one wider selection if too many of them differ. */
function limitSelections(poll: Poll): void {
  const selections = [...poll.values()].filter((selection) => selection !== null);
  if (new Set(selections.map((one) => JSON.stringify(one))).size <= selectionsMax) return;
  const merged = mergeSelectors(selections.flat());
  for (const [followed, selection] of poll) if (selection !== null) poll.set(followed, merged);
}

/** Builds a poll request in which partitions with equal selections share one group. */
function requestOf(poll: Poll): RequestOf<'poll'> {
  const groups = new Map<string, PollGroup>();
  for (const [{ partition, cursor }, selection] of poll) {
    const key = JSON.stringify(selection);
    const group: PollGroup = groups.get(key) ?? { selection, positions: [] };
    group.positions.push([partition, cursor]);
    groups.set(key, group);
  }
  return { type: 'poll', groups: [...groups.values()] };
}
