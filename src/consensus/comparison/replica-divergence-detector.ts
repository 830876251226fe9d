import { Inject, Injectable } from '@nestjs/common';
import { PeriodicTask, type Clock, type NodeName, type PartitionId } from '@metad/foundation';
import type { Logger } from '../../common/logger.js';
import { encodeJsonLogEntry, type StateDigestAtLogIndex } from '@metad/state-machine';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { findMajorityDigest } from './majority.js';

/**
 * Interval at which a leader checks which of its partitions are due for a comparison of replica
 * state digests. An idle partition stops sending heartbeats and is then skipped. The interval must
 * therefore be shorter than the time that a partition takes to become idle.
 */
const markRoundMs = 250;
/** Interval at which a busy partition records a digest of its state. */
const markEveryMs = 10_000;
const compareRoundMs = 3_000;
const askMs = 2_000;
/**
 * Maximum number of partitions whose digests are requested from a node at once. The rest wait for
 * the next round.
 */
export const maxPartitionsPerDigestRequest = 1_000;

/**
 * A node's reply to a `partition.marks` request. It has the node's latest state digest for each
 * requested partition, in the order requested.
 */
interface DigestsReply {
  readonly marks: readonly (StateDigestAtLogIndex | null)[];
}

/** The progress of the digest comparison for a partition that this node leads. */
interface Comparison {
  markedAt: number;
  /** The digest that a majority of the replicas had in the latest comparison. */
  agreed: StateDigestAtLogIndex | null;
  /** The newest log index for which every voter has reported its state digest. */
  settledIndex: number;
  /**
   * The log index of the last digest mismatch that was logged, so that each mismatch is logged
   * once.
   */
  loggedIndex: number;
  isProposing: boolean;
}

/**
 * Detects replicas whose state has diverged.
 *
 * The leader of a busy partition periodically proposes a digest entry: a log entry that makes every
 * replica record a digest of its state. The leader then collects the digests. It includes the
 * majority's digest in the next digest entry, which it proposes at once if it found a mismatch. A
 * replica that had a different digest stops when it applies that entry, even if it is the leader.
 * The replicas in the majority keep serving. If there is no majority, no replica stops and this
 * node reports the mismatch.
 *
 * Comparing with the leader alone would let one faulty leader stop the correct replicas. An idle
 * partition is compared only after its next commands.
 */
@Injectable()
@RunsInBackground()
export class ReplicaDivergenceDetector implements BackgroundTask {
  /**
   * The partitions, among those that this node leads, whose replicas have diverged so that no state
   * digest has a majority.
   */
  readonly undecided = new Set<PartitionId>();
  private readonly known = new Map<PartitionId, Comparison>();
  private readonly rounds: readonly PeriodicTask[];

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly directory: PartitionDirectory,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    const onError = (error: unknown): void =>
      logger.error({ err: error }, 'failed to compare the state digests of replicas');
    this.rounds = [
      new PeriodicTask(clock, markRoundMs, () => this.markRound(), onError),
      new PeriodicTask(clock, compareRoundMs, () => this.compareRound(), onError),
    ];
  }

  start(): void {
    for (const rounds of this.rounds) rounds.start();
  }

  stop(): void {
    for (const rounds of this.rounds) void rounds.stop();
  }

  /**
   * Proposes a log entry that makes all replicas compute a state digest, in each active partition
   * that is due for a comparison. Idle partitions are skipped so that they stay idle.
   */
  markRound(): void {
    if (!this.directory.known) return;
    const now = this.clock.monotonic();
    for (const partition of this.led()) {
      const comparison = this.comparisonOf(partition);
      const machine = this.machines.compared(partition);
      const isNew = machine.appliedIndex() > (machine.mark?.index ?? 0);
      if (!isNew || comparison.isProposing || now - comparison.markedAt < markEveryMs) continue;
      if (this.consensus.node.status(partition)?.state !== 'running') continue;
      void this.propose(partition, comparison);
    }
  }

  /** Collects the other voters' latest digests and compares them with this node's. */
  async compareRound(): Promise<void> {
    const open = this.led().filter((partition) => {
      const { mark } = this.machines.compared(partition);
      return mark !== null && mark.index > this.comparisonOf(partition).settledIndex;
    });
    const asked = open.slice(0, maxPartitionsPerDigestRequest);
    if (asked.length === 0) return;
    const own = new Map(
      asked.map((partition) => [partition, this.machines.compared(partition).mark]),
    );
    const reported = new Map<NodeName, readonly (StateDigestAtLogIndex | null)[]>();
    const voters = new Set(asked.flatMap((partition) => this.votersOf(partition)));
    voters.delete(this.consensus.node.self);
    await Promise.all(
      [...voters].map(async (node) =>
        reported.set(node, (await this.askForMarks(node, asked))?.marks ?? []),
      ),
    );
    for (const [at, partition] of asked.entries()) {
      const mark = own.get(partition) as StateDigestAtLogIndex;
      if (this.votersOf(partition).length === 0) continue; // The replica has been deleted.
      const marks = this.votersOf(partition).map((node) =>
        node === this.consensus.node.self ? mark : (reported.get(node)?.[at] ?? null),
      );
      this.judge(partition, mark.index, marks);
    }
  }

  /**
   * Requests a node's latest digests for the given partitions. Returns null if it does not reply.
   */
  private askForMarks(
    node: NodeName,
    partitions: readonly PartitionId[],
  ): Promise<DigestsReply | null> {
    return this.peers.askOrNull(node, 'partition', 'marks', { partitions }, askMs);
  }

  private judge(
    partition: PartitionId,
    index: number,
    marks: readonly (StateDigestAtLogIndex | null)[],
  ): void {
    const comparison = this.comparisonOf(partition);
    const { agreed, differs, isComplete } = findMajorityDigest(index, marks);
    comparison.agreed = agreed;
    if (isComplete) comparison.settledIndex = index;
    if (differs && agreed === null) this.undecided.add(partition);
    else this.undecided.delete(partition);
    if (!differs) return;
    if (comparison.loggedIndex !== index) {
      this.logger.error(
        { partition, marks },
        'the replicas of a partition have different state digests',
      );
    }
    comparison.loggedIndex = index;
    if (agreed !== null && !comparison.isProposing) void this.propose(partition, comparison);
  }

  private async propose(partition: PartitionId, comparison: Comparison): Promise<void> {
    comparison.isProposing = true;
    comparison.markedAt = this.clock.monotonic();
    try {
      const stamp = createLogEntryHeaderFields(this.clock, this.directory.cluster().featureLevel);
      const entry = encodeJsonLogEntry('digest', stamp, { agreed: comparison.agreed });
      await this.consensus.propose(partition, entry);
    } catch (error) {
      // Ignore the failure. The leader proposes another comparison of state digests later.
      this.logger.debug(
        { partition, err: error },
        'failed to commit the log entry that starts a comparison of replica state digests',
      );
    } finally {
      comparison.isProposing = false;
    }
  }

  /** Returns the partitions that this node leads, and drops the comparison state of all others. */
  private led(): PartitionId[] {
    const led = this.consensus.ledPartitions();
    if (this.known.size > led.length) {
      for (const partition of this.known.keys()) {
        if (led.includes(partition)) continue;
        this.known.delete(partition);
        this.undecided.delete(partition);
      }
    }
    return led;
  }

  private votersOf(partition: PartitionId): readonly NodeName[] {
    return this.consensus.node.status(partition)?.conf.voters ?? [];
  }

  private comparisonOf(partition: PartitionId): Comparison {
    let comparison = this.known.get(partition);
    if (comparison === undefined) {
      const markedAt = this.clock.monotonic();
      comparison = { markedAt, agreed: null, settledIndex: 0, loggedIndex: 0, isProposing: false };
      this.known.set(partition, comparison);
    }
    return comparison;
  }
}
