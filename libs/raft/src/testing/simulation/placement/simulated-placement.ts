import { asLogIndex, type PartitionId, type Random, type Term } from '@metad/foundation';
import type { ConfState } from '../../../core/index.js';
import { isJointConfiguration } from '../../../core/membership/configuration.js';
import type { RaftState } from '../../../core/state/raft-state.js';
import type { LeaderPlacement } from '../../../node/leadership/preferred-leaders.js';
import type { PartitionStatus, RaftNode } from '../../../node/raft-node-port.js';
import type { SimulatedDisk } from '../../simulated-disk.js';
import type { PlacementPlan } from '../faults/plan.js';
import type { PlantedBug } from '../faults/planted-bugs.js';
import type { SimulatedMemberRegistry } from '../members/simulated-member-registry.js';
import type { PlacementFollower } from '../members/simulated-membership-reconciler.js';
import {
  findPrivateRaftPartition,
  getInternalRaftState,
  observeSentMessages,
} from '../nodes/raft-internals.js';
import type { SimulatedHost } from '../world/simulated-host.js';
import type { PlacementChecker } from './placement-checker.js';
import { replicasOf, type PlacementRecord } from './placement-record.js';

/**
 * For each step of a move, the number of disk operations among which a power failure is aimed, and
 * a factor for the failure's probability. Steps that many nodes observe have a lower factor.
 */
const STEPS = {
  target: { operations: 4, weight: 0.2 },
  jointChange: { operations: 4, weight: 0.5 },
  copy: { operations: 30, weight: 1 },
  settle: { operations: 2, weight: 1 },
  deletion: { operations: 20, weight: 3 },
};

/** The placement state and settings that all nodes of a run share. */
export interface SharedPlacement {
  readonly plan: PlacementPlan;
  readonly records: SimulatedMemberRegistry;
  readonly checker: PlacementChecker;
}

/** The parts of one process of a simulated node that opens and deletes its replica. */
interface PlacedProcess {
  readonly node: RaftNode;
  readonly disk: SimulatedDisk;
  readonly diskId: string;
  readonly bootstrap: ConfState;
  readonly isNewcomer: boolean;
  readonly onOpening: () => void;
}

/**
 * The placement part of one simulated node. Like the server, it opens and deletes the node's
 * replica according to a possibly stale copy of the placement, and reports settled moves while the
 * node leads. It also aims power failures at each step of a move.
 *
 * A run has four to six members and starts with three replicas. The target changes at random, also in
 * the middle of a move, and a node's copy of the placement is up to 2 s old. Some runs also change
 * members or move horizons. Besides the invariants of `PlacementChecker`, the last move must settle,
 * and no file on a node outside the placement may then hold a snapshot or an entry of the partition.
 */
export class SimulatedPlacement {
  /** The last observed state of the node's replica, or null if the node has none. */
  raft: RaftState | null = null;
  /** True if the replica was recovering from data loss when it was last observed. */
  isRepairing = false;
  deletions = 0;
  /** The last state of an open replica. A deletion is reported after the replica has closed. */
  private lastOpenRaft: RaftState | null = null;
  private leaders: LeaderPlacement | null = null;
  private injectsFaults = false;
  private disk: SimulatedDisk | null = null;

  constructor(
    private readonly host: SimulatedHost,
    private readonly partition: PartitionId,
    private readonly shared: SharedPlacement,
    private readonly sabotage: PlantedBug | null,
    private readonly random: Random,
    private readonly count: (kind: string) => void,
  ) {}

  /** Starts or stops injecting power failures. Stopping also cancels a failure that is pending. */
  aimPowerFailures(isEnabled: boolean): void {
    this.injectsFaults = isEnabled;
    this.disk?.cutPowerAfter(Infinity);
  }

  readonly leaderPlacement = (): LeaderPlacement | null => this.leaders;

  /** Records the state of the running process's replica. Called after every simulation event. */
  observe(node: RaftNode): void {
    const { replica, refill } = findPrivateRaftPartition(node, this.partition) ?? {};
    this.isRepairing = refill?.isNewcomer === false;
    this.raft = replica === undefined ? null : getInternalRaftState(replica);
    this.lastOpenRaft = this.raft ?? this.lastOpenRaft;
  }

  /** Observes a starting process, and returns the callbacks for its copies of the placement. */
  attach(process: PlacedProcess): PlacementFollower {
    const { host, partition } = this;
    const { life, name } = host;
    const { checker } = this.shared;
    const { node, disk, diskId } = process;
    const check = (assertion: () => void): void => {
      if (host.life !== life) return;
      try {
        assertion();
      } catch (error) {
        host.world.fail(error as Error);
      }
    };
    this.disk = disk;
    this.leaders = null;
    let jointIndex = 0;
    observeSentMessages(node, (message) => {
      const { kind, term, to } = message;
      if (kind === 'voteResponse' && message.granted) {
        check(() => checker.onVote(name, diskId, term, to));
      }
      if (kind === 'append') check(() => checker.onVote(name, diskId, term, name));
      const confs = this.raft?.confs;
      if (confs && confs.latestIndex !== jointIndex && isJointConfiguration(confs.latest)) {
        jointIndex = confs.latestIndex;
        this.aimPowerFailure(life, 'jointChange');
      }
    });
    node.onPartitionDeleted(() => {
      if (host.life !== life) return;
      check(() => checker.onDeleted(name, this.lastOpenRaft));
      this.raft = null;
      this.deletions += 1;
      this.count('deletedReplicas');
    });
    let generation = -1;
    let beforeRead: PartitionStatus | null = null;
    return {
      onReading: () => {
        beforeRead = node.status(partition);
      },
      onPlacement: async (placement) => {
        if (host.life !== life) return;
        if (placement.generation !== generation) {
          generation = placement.generation;
          this.leaders = {
            voters: new Map([[partition, placement.target.voters]]),
            zones: NO_ZONES,
          };
          if (!placement.isSettled) this.aimPowerFailure(life, 'target');
        }
        await this.openOrDelete(process, placement, beforeRead, life);
      },
      onTargetReached: (placement, term) => this.settle(node, placement, term, life),
    };
  }

  private async openOrDelete(
    { node, bootstrap, isNewcomer, onOpening }: PlacedProcess,
    { holders, target, settledIndex }: PlacementRecord,
    beforeRead: PartitionStatus | null,
    life: number,
  ): Promise<void> {
    const { partition, sabotage } = this;
    const { name } = this.host;
    const keepers = sabotage?.deletesEarly === true ? replicasOf(target) : holders;
    if (keepers.includes(name)) {
      if (node.partitions().includes(partition)) return;
      this.count(this.deletions > 0 ? 'returnedReplicas' : 'newReplicas');
      onOpening();
      this.aimPowerFailure(life, 'copy');
      await node.openPartition(partition, bootstrap, isNewcomer);
    } else if (node.storedPartitions().includes(partition)) {
      this.aimPowerFailure(life, 'deletion');
      // An entry that was stored before the placement was read cannot come from a newer placement,
      // so it must not prevent the deletion.
      const now = node.status(partition);
      const isUnchanged =
        now?.lastIndex === beforeRead?.lastIndex && now?.lastTerm === beforeRead?.lastTerm;
      const trustsLog = isUnchanged || sabotage?.trustsStalePlacement === true;
      const index = asLogIndex(Math.max(settledIndex, trustsLog ? (now?.lastIndex ?? 0) : 0));
      if (!(await node.deletePartition(partition, index))) this.count('rejectedDeletions');
    }
  }

  /** Reports a settled move, if this node still leads in `term` and the target is committed. */
  private async settle(
    node: RaftNode,
    { generation }: PlacementRecord,
    term: Term,
    life: number,
  ): Promise<void> {
    const { host, partition } = this;
    await node.readIndex(partition, 1_000);
    const status = node.status(partition);
    if (host.life !== life || status?.role !== 'leader' || status.term !== term) return;
    if (status.confIndex !== status.confInForceIndex) return;
    this.aimPowerFailure(life, 'settle');
    const report = (): void => this.shared.records.settle(generation, status.confInForceIndex);
    // The report is lost if the process ends before sending it. Once sent, it can arrive late.
    host.later(this.random.below(20), () => host.world.after(this.random.below(100), report));
  }

  private aimPowerFailure(life: number, step: keyof typeof STEPS): void {
    if (!this.injectsFaults || this.host.life !== life) return;
    const { operations, weight } = STEPS[step];
    if (this.random.fraction() >= weight * this.shared.plan.powerFailureRate) return;
    this.count(`${step}PowerFailures`);
    this.disk?.cutPowerAfter(this.random.below(operations));
  }
}

const NO_ZONES: LeaderPlacement['zones'] = new Map();
