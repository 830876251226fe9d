import type { NodeName, PartitionId } from '@metad/foundation';
import { DecodeError } from '../../codec/index.js';
import type { Message } from '../../core/index.js';
import { JOINING_REPLICA_NO_VOTE_REASON } from '../../storage/log-port.js';
import { decodeRecoveryStatusRequest, encodeRecoveryStatusReply } from '../frame/inquiry-frame.js';
import { FRAME_KIND } from '../frame/round-frame.js';
import { decodeLogTailRequest, encodeLogTail } from '../frame/tail-frame.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import { startReplica } from './open-partition.js';
import type { Partition } from './partition.js';
import { buildRecoveryStatusReply, ReplicaRecovery } from './replica-recovery.js';
import { readLogTail } from './log-tail.js';

/** Number of ticks between two progress checks of a replica that is recovering from data loss. */
const stepTicks = 5;

interface RecoveryManagerHost {
  partition(id: PartitionId): Partition | null;
  /**
   * Called when a damaged replica stops taking part in Raft. The replica resumes after enough peers
   * have reported their terms and log positions.
   */
  onSuspended(partition: Partition): void;
  /**
   * Called when a damaged replica rejoins Raft, either to catch up or because it has recovered. The
   * node must then resume ticking that replica.
   */
  onTakingPart(partition: Partition): void;
  /**
   * Called when a peer that is recovering from data loss asks for the status of a partition. If
   * this node has paused the partition because it was idle, the partition must resume, so that the
   * peer receives heartbeats.
   */
  onAsked(partition: Partition): void;
  reserveSpace(partition: Partition, commands: readonly Uint8Array[]): boolean;
  onFailed(partition: Partition, error: unknown): void;
  onLogFailed(error: unknown): void;
}

/** Runs the recovery of this node's damaged replicas, and answers recovering peers. */
export class RecoveryManager {
  private readonly open = new Map<Partition, ReplicaRecovery>();
  private ticks = 0;
  private isCondemning = false;

  constructor(
    private readonly options: RaftNodeOptions,
    private readonly limits: NodeLimits,
    private readonly host: RecoveryManagerHost,
  ) {}

  /** Marks a partition as damaged and starts its recovery. */
  begin(partition: Partition, reason: string): void {
    partition.reason = reason;
    const refill = new ReplicaRecovery(partition, this.options, {
      restart: (hardState, floor) => {
        const { appliedIndex } = partition;
        const { options, limits } = this;
        partition.hardState = null;
        partition.hardStateWritten = null;
        partition.replica = startReplica(partition.id, hardState, appliedIndex, options, limits);
        partition.replica.restrain(floor);
        partition.term = hardState.term;
        this.host.onTakingPart(partition);
      },
      reserveSpace: (commands) => this.host.reserveSpace(partition, commands),
      onHealed: () => this.onHealed(partition),
      onLogFailed: (error) => this.host.onLogFailed(error),
      onFailed: (error) => this.host.onFailed(partition, error),
    });
    // If the partition is restoring a snapshot, its state changes to `corrupt` only after the
    // restore has finished.
    if (partition.state !== 'installing') partition.state = 'corrupt';
    partition.refill = refill;
    this.open.set(partition, refill);
    this.host.onSuspended(partition);
  }

  /**
   * Starts recovery when a leader refers to entries that this replica acknowledged but no longer
   * has. This also applies to a replica that is still joining the cluster, because the missing
   * entries show that its disk was rolled back.
   */
  onForgotten(partition: Partition, { from, term }: Message): void {
    if (isAlreadyRecovering(partition)) return;
    if (partition.refill !== null && term === partition.resumableTerm) {
      // The leader remembers acknowledgements from before this node deleted its replica. No data
      // is lost, but only a new term makes the leader forget them.
      partition.resumableTerm = null;
      this.begin(partition, JOINING_REPLICA_NO_VOTE_REASON);
      return;
    }
    const { lastIndex } = partition.replica.status();
    const reason = `${from} expects acknowledged entries that are missing from this log, which ends at index ${lastIndex}`;
    this.options.onForgotten?.(partition.id, reason);
    this.begin(partition, reason);
    this.options.log
      .markCorrupt(partition.id, null, reason)
      .catch((error: unknown) => this.host.onLogFailed(error));
  }

  /**
   * Checks that this node's write-ahead log still contains the write identified by `mark`, a token
   * that a peer has sent back. If the write is missing, the disk was rolled back and every
   * partition starts recovery. Returns true if the write is present or its loss has been durably
   * recorded.
   */
  answer(partitions: Iterable<Partition>, from: NodeName, mark: Uint8Array): boolean {
    const { log } = this.options;
    if (!log.hasLost(mark)) return true;
    if (this.isCondemning) return false;
    this.isCondemning = true;
    const reason = `${from} has seen a later state of this node's log: the disk was rolled back or has lost data`;
    this.options.onForgotten?.('all', reason);
    for (const partition of partitions) {
      if (!isAlreadyRecovering(partition) && partition.state !== 'stopped') {
        this.begin(partition, reason);
      }
    }
    log.markAllCorrupt(mark, reason).then(
      () => {
        this.isCondemning = false;
      },
      (error: unknown) => this.host.onLogFailed(error),
    );
    return false;
  }

  tick(): void {
    this.ticks += 1;
    if (this.open.size === 0 || this.ticks % stepTicks !== 0) return;
    for (const [partition, refill] of this.open) {
      if (partition.state === 'stopped') this.open.delete(partition);
      else refill.step();
    }
  }

  /** Answers a status inquiry or log tail request from a peer's recovering replica. */
  onFrame(frame: Uint8Array, respond: (reply: Uint8Array) => void): void {
    try {
      respond(frame[0] === FRAME_KIND.tail ? this.tailFor(frame) : this.answerTo(frame));
    } catch (error) {
      // A malformed request gets no reply, so the sender times out.
      if (!(error instanceof DecodeError)) throw error;
    }
  }

  /** Encodes this replica's term, configuration and log position for a recovering peer. */
  private answerTo(frame: Uint8Array): Uint8Array {
    const partition = this.host.partition(decodeRecoveryStatusRequest(frame));
    if (partition === null || partition.state === 'stopped') return encodeRecoveryStatusReply(null);
    this.host.onAsked(partition);
    return encodeRecoveryStatusReply(buildRecoveryStatusReply(partition));
  }

  private tailFor(frame: Uint8Array): Uint8Array {
    const { partition: id, from } = decodeLogTailRequest(frame);
    const partition = this.host.partition(id);
    if (partition === null || partition.state === 'stopped') return encodeLogTail(null);
    try {
      const bytesMax = this.options.transport.frameBytesMax >> 1;
      return encodeLogTail(readLogTail(partition.stored, from, bytesMax));
    } catch (error) {
      // This node could not read its own log. Stop the partition, as after any other failed log
      // read.
      this.host.onFailed(partition, error);
      return encodeLogTail(null);
    }
  }

  private onHealed(partition: Partition): void {
    this.open.delete(partition);
    partition.replica.restrain(null);
    partition.refill = null;
    // Only a `corrupt` partition becomes `running` here. A partition that is installing a snapshot
    // changes its state when the installation has finished.
    if (partition.state === 'corrupt') partition.state = 'running';
    partition.reason = null;
    this.host.onTakingPart(partition);
  }
}

const isAlreadyRecovering = ({ refill }: Partition): boolean =>
  refill !== null && !refill.isNewcomer;
