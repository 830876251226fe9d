import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { HardState, Ready, ReadState } from '../../core/index.js';
import type { NodeWriteAheadLog } from '../../storage/log-port.js';
import type { NodeStats } from '../node-stats.js';
import type { Partition } from '../partition/partition.js';
import type { WriteTimer } from '../slowness/write-timer.js';
import type { EventLoopScheduler } from '../turns.js';
import { AppendBatch } from './append-batch.js';
import type { Applier } from './applier.js';

/** The limits and callbacks that the main loop needs from the rest of the node. */
interface RoundHost {
  readonly proposalsPerRoundMax: number;
  readonly proposalBytesPerRoundMax: number;
  nextReadContext(): number;
  readRetryAt(): number;
  /** Reserves log space for the commands. Returns false if they do not fit. */
  reserveSpace(partition: Partition, commands: readonly Uint8Array[]): boolean;
  /**
   * Queues a partition's outgoing Raft messages. They are sent at the end of the current event loop
   * turn.
   */
  post(partition: Partition, messages: Ready['messages']): void;
  /**
   * Sends the Raft messages that were queued in this event loop turn. Replies to requests that
   * arrived in this turn are held back until `batch` has been durably written to the log.
   */
  endTurn(batch: AppendBatch | null): void;
  /** Sends the messages that were waiting for a log write to become durable. */
  flush(): void;
  onRoleChange(partition: Partition): void;
  /**
   * Called when a snapshot received from the leader has been recorded in the log, and must now be
   * restored into the state machine.
   */
  onSnapshotStored(partition: Partition, ready: Ready): void;
  onPartitionFailed(partition: Partition, error: unknown): void;
  onLogFailed(error: unknown): void;
}

interface RoundParts {
  readonly log: NodeWriteAheadLog;
  readonly applier: Applier;
  readonly turns: EventLoopScheduler;
  readonly writes: WriteTimer;
  readonly stats: NodeStats;
}

/**
 * The main loop of a Raft node. Each turn processes all pending input for all partitions:
 *
 *     proposals and reads → cores → Readys → messages that depend on nothing unsaved are sent
 *                                          → one durable write for all partitions
 *                                          → committed entries are applied, a slice at a time
 *     write durable       → messages that waited for it are sent, and the cores are notified
 *
 * Only one write runs at a time. Meanwhile messages are still processed, and their results are
 * collected for the next write. Proposals stay queued until the write ends, so higher load produces
 * larger batches. A turn visits only the partitions that had input.
 */
export class RaftLoop {
  private dirty: Partition[] = [];
  private proposing: Partition[] = [];
  private gathering = new AppendBatch();
  private writing: AppendBatch | null = null;
  private lastWrite: Promise<void> = Promise.resolve();
  /**
   * True if the previous loop iteration postponed applying entries in order to start a log write
   * sooner. Applying is never postponed twice in a row.
   */
  private isApplyPutOff = false;
  private scheduled = false;
  private stopped = false;

  constructor(
    private readonly parts: RoundParts,
    private readonly host: RoundHost,
  ) {}

  get isIdle(): boolean {
    const quiet = this.writing === null && this.gathering.items.length === 0;
    return quiet && !this.scheduled && this.parts.applier.isIdle;
  }

  /** Approximate memory that is waiting for the next log write. */
  get unwrittenBytes(): number {
    return this.gathering.bytes;
  }

  /**
   * Marks a partition as changed, so that the next event loop turn collects its pending Raft output
   * (`Ready`).
   */
  touch(partition: Partition): void {
    if (!partition.dirty) {
      partition.dirty = true;
      this.dirty.push(partition);
    }
    this.schedule();
  }

  /**
   * Marks a partition as having queued proposals, so that the main loop passes them to the
   * partition's Raft core.
   */
  touchProposals(partition: Partition): void {
    if (!partition.proposing) {
      partition.proposing = true;
      this.proposing.push(partition);
    }
    if (this.writing === null) this.schedule();
  }

  schedule(): void {
    if (this.scheduled || this.stopped) return;
    this.scheduled = true;
    this.parts.turns.next(this.turn);
  }

  /** Stops the Raft node's main loop. A log write that is in progress is allowed to finish. */
  stop(): void {
    this.stopped = true;
  }

  /** Resolves when the current log write has finished. */
  settled(): Promise<void> {
    return this.lastWrite;
  }

  /** Resolves when the loop has no log write left for a stopped replica, or has itself stopped. */
  async written(partition: Partition): Promise<void> {
    while (partition.openBatch !== null && !this.stopped) {
      await this.lastWrite;
      await new Promise<void>((resolve) => this.parts.turns.next(resolve));
    }
  }

  private readonly turn = (): void => {
    this.scheduled = false;
    if (this.stopped) return;
    if (this.writing === null) this.proposeQueued();
    this.collect();
    // If a log write can start, postpone applying entries to the next iteration. The disk and the
    // peers then work while this node applies.
    const canWrite = this.writing === null && this.gathering.items.length > 0;
    this.isApplyPutOff = canWrite && !this.isApplyPutOff;
    if (!this.isApplyPutOff) {
      this.parts.applier.slice();
      this.collect();
    }
    const batch = this.gathering.items.length > 0 ? this.gathering : null;
    this.host.endTurn(batch);
    if (this.writing === null && batch !== null) this.write(batch);
    if (this.gathering.items.length === 0) this.parts.log.releaseReserved();
    if (this.dirty.length > 0 || !this.parts.applier.isIdle) this.schedule();
  };

  private proposeQueued(): void {
    const { proposing } = this;
    if (proposing.length === 0) return;
    this.proposing = [];
    for (const partition of proposing) {
      partition.proposing = false;
      if (partition.isLive) this.propose(partition);
    }
  }

  private propose(partition: Partition): void {
    const { proposals, replica } = partition;
    const { proposalsPerRoundMax, proposalBytesPerRoundMax } = this.host;
    const datas = proposals.peek(proposalsPerRoundMax, proposalBytesPerRoundMax);
    if (datas.length === 0) return;
    if (!this.host.reserveSpace(partition, datas)) {
      proposals.dropQueued('storageFull', partition.leader);
      return;
    }
    try {
      const result = replica.propose(datas);
      if (result.accepted) {
        proposals.accepted(datas.length, result.index, result.term);
        this.parts.stats.proposed(datas.length);
        // If proposals are still queued, pass them to the Raft core in a later event loop turn.
        if (proposals.queued > 0) this.touchProposals(partition);
      } else if (result.reason === 'notLeader' || result.reason === 'removed') {
        const { leader } = partition;
        proposals.dropQueued(leader === null ? 'noLeader' : 'notLeader', leader);
      }
      // If the Raft core rejected the proposals for any other reason, they stay queued. They are
      // retried after more entries have been applied, or after a leadership transfer has ended.
    } catch (error) {
      this.host.onPartitionFailed(partition, error);
      return;
    }
    this.touch(partition);
  }

  private collect(): void {
    while (this.dirty.length > 0) {
      const { dirty } = this;
      this.dirty = [];
      for (const partition of dirty) {
        partition.dirty = false;
        if (partition.isLive) this.collectOne(partition);
      }
    }
  }

  private collectOne(partition: Partition): void {
    const { replica, reads } = partition;
    try {
      if (reads.queued > 0) {
        reads.begin(replica, () => this.host.nextReadContext(), this.host.readRetryAt());
      }
      if (replica.hasReady()) this.take(partition, replica.takeReady());
    } catch (error) {
      this.host.onPartitionFailed(partition, error);
    }
  }

  private take(partition: Partition, ready: Ready): void {
    if (followRole(partition, ready)) this.host.onRoleChange(partition);
    if (ready.messages.length > 0) this.host.post(partition, ready.messages);
    for (const state of ready.readStates) answerReads(partition, state);
    if (ready.hardState !== null) noteHardState(partition, ready.hardState);
    if (ready.snapshot !== null) beginInstall(partition);
    if (ready.mustSync) this.gathering.add(partition, ready);
    else if (ready.awaitsPersist) this.acknowledgeInOrder(partition, ready);
    if (ready.committed.length > 0) this.parts.applier.enqueue(partition, ready.committed);
  }

  /**
   * Handles a Raft `Ready` that has nothing to write. It is reported as persisted only after the
   * earlier log writes of the same partition are durable.
   */
  private acknowledgeInOrder(partition: Partition, ready: Ready): void {
    if (partition.openBatch !== null) partition.openBatch.acknowledge(partition, ready);
    else this.acknowledge(partition, ready);
  }

  private write(batch: AppendBatch): void {
    const { log, writes, stats } = this.parts;
    this.gathering = new AppendBatch();
    this.writing = batch;
    writes.start();
    const written = (): void => {
      stats.wrote(batch.items.length, batch.entries, writes.stop());
      this.durable(batch);
    };
    const failed = (error: unknown): void => this.host.onLogFailed(error);
    this.lastWrite = log.append(batch.items, true).then(written, failed);
  }

  private durable(batch: AppendBatch): void {
    if (this.stopped) return;
    batch.durable = true;
    this.writing = null;
    for (const { owner, ready } of batch.items) {
      if (owner.openBatch === batch) owner.openBatch = null;
      if (owner.isLive) this.acknowledge(owner, ready);
    }
    this.host.flush();
    if (this.dirty.length > 0 || this.proposing.length > 0) this.schedule();
    else if (this.gathering.items.length > 0) this.schedule();
  }

  /**
   * Called when the log write for a Raft `Ready` is durable. Sends the messages that had to wait
   * for the write, and reports the write to the Raft core.
   */
  private acknowledge(partition: Partition, ready: Ready): void {
    const last = ready.entries[ready.entries.length - 1];
    const { snapshot } = ready;
    try {
      if (ready.messagesAfterPersist.length > 0) {
        this.host.post(partition, ready.messagesAfterPersist);
      }
      partition.replica.persisted(
        last?.index ?? asLogIndex(0),
        last?.term ?? asRaftTerm(0),
        snapshot?.index ?? asLogIndex(0),
      );
      if (snapshot !== null) this.host.onSnapshotStored(partition, ready);
      if (partition.replica.hasReady()) this.touch(partition);
    } catch (error) {
      this.host.onPartitionFailed(partition, error);
    }
  }
}

function answerReads(partition: Partition, state: ReadState): void {
  partition.reads.resolveReads(state.context, state.index);
}

/**
 * Updates a partition's role, leader and term from the Raft core's output (`Ready`). Returns true
 * if any of them changed.
 */
function followRole(partition: Partition, { softState, hardState }: Ready): boolean {
  const before = partition.term;
  if (hardState !== null) partition.term = hardState.term;
  if (softState === null) return partition.term !== before;
  partition.role = softState.role;
  partition.leader = softState.leader;
  return true;
}

function noteHardState(partition: Partition, now: HardState): void {
  const before = partition.hardState;
  partition.commit = now.commit;
  if (before?.term !== now.term || before.vote !== now.vote) partition.hardState = now;
}

/**
 * Stops applying entries until a received snapshot has been restored. Entries queued for applying
 * are discarded, because the snapshot already includes them.
 */
function beginInstall(partition: Partition): void {
  partition.state = 'installing';
  partition.applying.clear();
}
