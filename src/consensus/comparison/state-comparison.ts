import { Inject, Injectable } from '@nestjs/common';
import { Rounds, type Clock, type NodeName, type PartitionId } from '@metad/foundation';
import type { Logger } from '../../common/logger.js';
import { encodeEntry, type StateMark } from '@metad/state-machine';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { Consensus } from '../consensus.js';
import { entryStamp } from '../entry-stamp.js';
import { PeerAdmin } from '../membership/peer-admin.js';
import { PartitionDirectory } from '../partition-directory.js';
import { PartitionMachines } from '../partition-machines.js';
import { verdictOf } from './majority.js';

/** Shorter than a partition takes to come to rest: only one that is awake is given an entry. */
const markRoundMs = 250;
/** A busy partition notes its digest so often. */
const markEveryMs = 10_000;
const compareRoundMs = 3_000;
const askMs = 2_000;
/** Partitions in one question to a node; more wait for the next round. */
export const comparedMax = 1_000;

/** Answer of `partition.marks`, in the order of the question. */
interface ToldMarks {
  readonly marks: readonly (StateMark | null)[];
}

/** What this node knows of a partition that it leads. */
interface Comparison {
  markedAt: number;
  /** What a majority had at the newest mark. */
  agreed: StateMark | null;
  /** The mark of which nothing more is to be learnt, and the one whose difference was logged. */
  settledIndex: number;
  loggedIndex: number;
  isProposing: boolean;
}

/**
 * Finds replicas whose state has gone another way. The leader of a busy partition proposes an entry
 * now and then with which every replica notes its digest, and asks the others for theirs. The next
 * such entry names the digest that a majority had, and comes at once when somebody has another:
 * whoever differs stops when it applies that entry, be it the leader itself. So a majority of equal
 * replicas always serves on; without one, nobody stops, and this node says so.
 */
@Injectable()
export class StateComparison {
  /** Partitions led here whose replicas differ without a majority. */
  readonly undecided = new Set<PartitionId>();
  private readonly known = new Map<PartitionId, Comparison>();
  private readonly rounds: readonly Rounds[];

  constructor(
    private readonly consensus: Consensus,
    private readonly machines: PartitionMachines,
    private readonly directory: PartitionDirectory,
    @Inject(PeerAdmin) private readonly peers: Pick<PeerAdmin, 'askOrNull'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    const onTrouble = (error: unknown): void =>
      logger.error({ err: error }, 'the states of replicas could not be compared');
    this.rounds = [
      new Rounds(clock, markRoundMs, () => this.markRound(), onTrouble),
      new Rounds(clock, compareRoundMs, () => this.compareRound(), onTrouble),
    ];
  }

  start(): void {
    for (const rounds of this.rounds) rounds.start();
  }

  stop(): void {
    for (const rounds of this.rounds) void rounds.stop();
  }

  /** Has busy partitions note their digests. Wakes none that rests. */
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

  /** Asks the other voters for their digests at the newest marks. */
  async compareRound(): Promise<void> {
    const open = this.led().filter((partition) => {
      const { mark } = this.machines.compared(partition);
      return mark !== null && mark.index > this.comparisonOf(partition).settledIndex;
    });
    const asked = open.slice(0, comparedMax);
    if (asked.length === 0) return;
    const own = new Map(
      asked.map((partition) => [partition, this.machines.compared(partition).mark]),
    );
    const told = new Map<NodeName, readonly (StateMark | null)[]>();
    const voters = new Set(asked.flatMap((partition) => this.votersOf(partition)));
    voters.delete(this.consensus.node.self);
    await Promise.all(
      [...voters].map(async (node) =>
        told.set(node, (await this.askForMarks(node, asked))?.marks ?? []),
      ),
    );
    for (const [at, partition] of asked.entries()) {
      const mark = own.get(partition) as StateMark;
      const marks = this.votersOf(partition).map((node) =>
        node === this.consensus.node.self ? mark : (told.get(node)?.[at] ?? null),
      );
      this.judge(partition, mark.index, marks);
    }
  }

  /** Returns null if the node does not answer. */
  private askForMarks(
    node: NodeName,
    partitions: readonly PartitionId[],
  ): Promise<ToldMarks | null> {
    return this.peers.askOrNull(node, 'partition', 'marks', { partitions }, askMs);
  }

  private judge(partition: PartitionId, index: number, marks: readonly (StateMark | null)[]): void {
    const comparison = this.comparisonOf(partition);
    const { agreed, differs, isComplete } = verdictOf(index, marks);
    comparison.agreed = agreed;
    if (isComplete) comparison.settledIndex = index;
    if (differs && agreed === null) this.undecided.add(partition);
    else this.undecided.delete(partition);
    if (!differs) return;
    if (comparison.loggedIndex !== index) {
      this.logger.error({ partition, marks }, 'the replicas of a partition differ in their state');
    }
    comparison.loggedIndex = index;
    if (agreed !== null && !comparison.isProposing) void this.propose(partition, comparison);
  }

  private async propose(partition: PartitionId, comparison: Comparison): Promise<void> {
    comparison.isProposing = true;
    comparison.markedAt = this.clock.monotonic();
    try {
      const stamp = entryStamp(this.clock, this.directory.cluster().featureLevel);
      const entry = encodeEntry('digest', stamp, { agreed: comparison.agreed });
      await this.consensus.propose(partition, entry);
    } catch (error) {
      // Tried again by this leader or the next.
      this.logger.debug({ partition, err: error }, 'a digest was not noted');
    } finally {
      comparison.isProposing = false;
    }
  }

  /** Partitions that this node leads; what is known of others is dropped. */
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
