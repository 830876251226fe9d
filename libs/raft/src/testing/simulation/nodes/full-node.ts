import {
  asPartitionId,
  seededRandom,
  type Clock,
  type NodeName,
  type Random,
} from '@metad/foundation';
import type { ConfChange, ConfState, ReplicaStatus } from '../../../core/index.js';
import type { NodeLimits } from '../../../node/node-options.js';
import { NotAdmitted, type JoinHandshake } from '../../../node/joining/join.js';
import { createRaftNode } from '../../../node/raft-driver.js';
import type { PartitionStatus, RaftNode, RetentionStatus } from '../../../node/raft-node-port.js';
import { FileDiskIdentity } from '../../../storage/disk/file-disk-identity.js';
import type { NodeWriteAheadLog } from '../../../storage/log-port.js';
import { openNodeLog } from '../../../storage/wal/open-node-log.js';
import { openSnapshotStore } from '../../../storage/snapshots/file-snapshot-store.js';
import type { MemoryNetwork } from '../../memory/memory-network.js';
import type { Transport } from '../../../transport/transport-port.js';
import type { SimulatedDisk } from '../../simulated-disk.js';
import type { DiskFaults, RetentionPlan } from '../faults/plan.js';
import { injectPlantedBug, type PlantedBug } from '../faults/planted-bugs.js';
import {
  SimulatedMembershipReconciler,
  type SimulatedClusterMembership,
} from '../members/simulated-membership-reconciler.js';
import type { LastObservedReplica, Oracle, ObservedNodeState } from '../oracle/oracle.js';
import { Violation } from '../oracle/violation.js';
import { SimulatedPlacement, type SharedPlacement } from '../placement/simulated-placement.js';
import { filesOfPartition, type LogCopy } from '../placement/placement-checker.js';
import { SimulatedRetention } from '../retention/simulated-retention.js';
import { NO_STATE_MACHINE_BUGS, KvStateMachine } from '../workload/kv-state-machine.js';
import type { SimulatedHost } from '../world/simulated-host.js';
import { SIMULATED_DATA_DIRECTORY, SwappableDisks } from './swappable-disks.js';
import { findPrivateRaftPartition, getInternalRaftState } from './raft-internals.js';
import type { ProposalOutcome, SimulatedNode } from './sim-node.js';
import { corruptLogSegment } from './corrupt-log-segment.js';
import { SimulatedLogReplayer } from './simulated-log-replayer.js';
import { createSimulatedTransport } from './sim-transport.js';

const PARTITION = asPartitionId(1);
const SEGMENT_BYTES = 32 * 1024;

/** The settings and services shared by all `FullNode` instances of a simulation run. */
interface FullNodeGroup {
  readonly oracle: Oracle;
  readonly bootstrap: ConfState;
  readonly limits: Partial<NodeLimits>;
  readonly sabotage: PlantedBug | null;
  readonly hub: MemoryNetwork;
  /** The simulation's clock without drift or offset, used by disks and the network. */
  readonly trueClock: Clock;
  /** The names of the cluster's initial members. */
  readonly members: readonly NodeName[];
  ask(from: NodeName, to: NodeName): Promise<JoinHandshake | null>;
  /**
   * The member list and callbacks that all nodes share. Null if the run does not simulate an
   * operator who adds and removes nodes.
   */
  readonly changing: SimulatedClusterMembership | null;
  /** The retention settings, or null if the run has no horizons. */
  readonly retention: RetentionPlan | null;
  /** Null if every member holds a replica. */
  readonly placement: SharedPlacement | null;
}

/** The components of one running process of a simulated node. */
interface RunningProcess {
  readonly node: RaftNode;
  readonly log: NodeWriteAheadLog;
  readonly transport: Transport;
  readonly machine: () => KvStateMachine | null;
  /**
   * Returns true if the cluster's current member list contains this node with its current disk id.
   */
  readonly isMember: () => boolean;
}

/** A production Raft node that runs on a simulated disk, network, clock and event loop. */
export class FullNode implements SimulatedNode {
  readonly name: NodeName;
  readonly shelf: SwappableDisks;
  readonly retention: SimulatedRetention | null;
  readonly placement: SimulatedPlacement | null;
  readonly counts: Record<string, number> = {};
  /**
   * The run number (`SimulatedHost.life`) of the simulated process at the time when the node's log
   * was last damaged. It is reset to null once the restarted node has a healthy log.
   */
  private damagedIn: number | null = null;
  lastTrouble: string | null = null;
  private readonly random: Random;
  private running: RunningProcess | null = null;
  /** Builds the node's reply to a peer's join request. Null while the node cannot reply. */
  private greeting: (() => JoinHandshake) | null = null;
  private syncMs = 1;
  /**
   * The replica's most recently observed state. It is updated only while the node is a cluster
   * member and runs with its registered disk.
   */
  lastSeen: LastObservedReplica | null = null;

  constructor(
    readonly host: SimulatedHost,
    private readonly group: FullNodeGroup,
    seed: number,
  ) {
    this.name = host.name;
    this.random = seededRandom(seed);
    this.shelf = new SwappableDisks(group.trueClock, this.random);
    this.retention =
      group.retention &&
      new SimulatedRetention(host, PARTITION, group.retention, group.oracle, this.random, (kind) =>
        this.count(kind),
      );
    this.placement =
      group.placement &&
      new SimulatedPlacement(
        host,
        PARTITION,
        group.placement,
        group.sabotage,
        this.random,
        (kind) => this.count(kind),
      );
  }

  /** Returns this node's copy of the log, in a run with placed replicas. */
  logCopy(): LogCopy {
    const { running, placement } = this;
    if (running !== null) placement?.observe(running.node);
    // A damaged replica that installs a snapshot does not report itself as corrupt meanwhile.
    const isDamaged = this.damaged || placement?.isRepairing === true;
    return { name: this.name, raft: placement?.raft ?? null, isDamaged };
  }

  /** Describes what the node still stores of the partition. The list is empty after a deletion. */
  remainsOfReplica(): readonly string[] {
    if (this.running === null) return ['a disk that is not in use'];
    const isStored = this.running.node.storedPartitions().includes(PARTITION);
    return [...(isStored ? ['a log'] : []), ...filesOfPartition(this.disk, PARTITION)];
  }

  /** Ends the process if the disk has lost power in the middle of an operation. */
  stopIfPowerFailed(): void {
    if (this.host.up && this.disk.cutDuring !== null) this.die('interruptedDiskOperations');
  }

  /** Returns how far the node has trimmed its history, or null if its replica is not running. */
  retentionStatus(): RetentionStatus | null {
    return this.partition() && (this.running?.node.retentionStatus(PARTITION) ?? null);
  }

  async checkRetention(): Promise<void> {
    const { running } = this;
    const applied = running?.machine()?.appliedIndex();
    if (running && applied !== undefined) await this.retention?.checkAtEnd(running.node, applied);
  }

  private get disk(): SimulatedDisk {
    return this.shelf.mounted;
  }

  hello(): JoinHandshake | null {
    return this.greeting?.() ?? null;
  }

  get damaged(): boolean {
    if (this.shelf.isRemoved) return true;
    if (this.running !== null && this.shelf.isUnaware(this.running.log)) return true;
    if (this.damagedIn === null) return false;
    const isWhole = this.damagedIn !== this.host.life && this.partition() !== null;
    if (isWhole) this.damagedIn = null;
    return this.damagedIn !== null;
  }

  /**
   * True if the node is running with the correct disk and still has every log entry that it has
   * acknowledged.
   */
  get isWhole(): boolean {
    return !this.damaged && this.partition() !== null;
  }

  /** True if the node considers itself much slower than its peers. */
  get isSlow(): boolean {
    return (this.running?.node.stats().slowness ?? null) !== null;
  }

  start(): void {
    const { host } = this;
    host.boot();
    const { life } = host;
    this.boot().then(
      (running) => {
        if (host.life !== life) return;
        this.running = running;
        this.lastTrouble = null;
        this.shelf.opened(running.log);
      },
      (fault: unknown) => {
        if (host.life === life) this.onBootFailed(fault);
      },
    );
  }

  crash(): void {
    this.count('powerLosses');
    this.leave();
    this.disk.crash();
  }

  loseDisk(): void {
    this.count('lostDisks');
    this.shelf.remove();
  }

  giveDiskBack(): boolean {
    if (!this.shelf.isRemoved) return false;
    this.crash();
    this.shelf.giveBack();
    this.count('disksGivenBack');
    return true;
  }

  /** Permanently replaces the node's disk with an empty one. The node must be down. */
  replaceDisk(): void {
    this.count('replacedDisks');
    this.shelf.replace();
    this.lastSeen = null;
    this.damagedIn = this.host.life;
  }

  /** Crashes the node and mounts its old, replaced disk. Returns false if there is no such disk. */
  mistakeDisk(): boolean {
    if (!this.shelf.hasFormer) return false;
    this.count('oldDisksBack');
    this.crash();
    this.shelf.mistake();
    this.lastTrouble = null;
    return true;
  }

  /**
   * True if the node is running with a wrong disk: an empty one, or an old one that was replaced.
   */
  get isMistaken(): boolean {
    return this.running !== null && this.shelf.isRemoved;
  }

  copyDisk(): void {
    this.shelf.takeCopy();
  }

  putDiskBack(nodes: readonly SimulatedNode[]): boolean {
    const { running } = this;
    const others = nodes.filter((node) => node instanceof FullNode && node !== this);
    const shelves = (others as FullNode[]).map(({ shelf }) => shelf);
    if (running === null || !this.shelf.putBack(this.name, running.log, shelves)) return false;
    this.count('disksPutBack');
    this.damagedIn = this.host.life;
    this.crash();
    return true;
  }

  /**
   * Ends the simulated process after a disk error and restarts it after a delay. The disk also
   * loses power, which clears the page cache. After a failed sync, that cache holds data that never
   * reached the disk.
   */
  private die(reason: string): void {
    this.count(reason);
    this.leave();
    this.disk.crash();
    this.startAfter(200);
  }

  private startAfter(delayMs: number): void {
    this.host.world.after(delayMs, () => {
      if (!this.host.up) this.start();
    });
  }

  propose(data: Uint8Array, done: (fate: ProposalOutcome) => void): void {
    if (this.running === null) return done('dropped');
    this.running.node.propose(PARTITION, data, {
      applied: (_result, index) => done({ index }),
      dropped: () => done('dropped'),
      unknown: () => done('unknown'),
    });
  }

  read(key: string, done: (value: string | null) => void): void {
    const { running } = this;
    if (running === null) return;
    const read = async (): Promise<string | null> => {
      const index = await running.node.readIndex(PARTITION, 1_000);
      const applied = await running.node.waitApplied(PARTITION, index, 1_000);
      return applied ? (running.machine()?.get(key) ?? null) : null;
    };
    read().then(done, () => done(null));
  }

  status(): ReplicaStatus | null {
    return this.partition();
  }

  witness(): ObservedNodeState | null {
    if (this.running === null) return null;
    const partition = findPrivateRaftPartition(this.running.node, PARTITION);
    if (partition === null) return null;
    const { state, replica, isLive } = partition;
    const isWhole = state !== 'stopped' && state !== 'corrupt';
    const raft = getInternalRaftState(replica);
    if (isLive && this.running.isMember()) {
      this.lastSeen = { raft, at: this.host.world.now, isWhole };
    }
    if (!isWhole) return null;
    // A replica that returns after a deletion starts again, like one in a new process.
    return { name: this.name, life: this.host.life + (this.placement?.deletions ?? 0), raft };
  }

  transfer(to: NodeName): void {
    this.host.run(() => {
      this.running?.node.transferLeadership(PARTITION, to).catch(() => this.count('noTransfer'));
    });
  }

  changeMembers(change: ConfChange): void {
    const ignore = (): void => undefined;
    const observer = { applied: ignore, dropped: ignore, unknown: ignore };
    this.host.run(() => this.running?.node.proposeConfChange(PARTITION, change, observer));
  }

  leaderGone(): void {
    // Nothing to do: a production Raft node learns from its transport that the leader is down.
  }

  snapshot(): void {
    // Nothing to do: a production Raft node decides itself when to take snapshots.
  }

  diskFaults({ syncMs }: DiskFaults): void {
    this.syncMs = syncMs;
    this.disk.syncMs = syncMs;
  }

  slowDisk(factor: number): void {
    this.disk.syncMs = Math.min(3_000, this.syncMs * factor);
  }

  fullDisk(full: boolean): void {
    if (full) this.count('fullDisks');
    if (full) this.retention?.onFull(this.disk);
    this.disk.capacityBytes = full ? 0 : Infinity;
  }

  failSync(): void {
    this.count('failingSyncs');
    this.disk.failNextSyncs(1);
  }

  rot(): void {
    const kinds = corruptLogSegment(this.disk, this.random, SEGMENT_BYTES);
    if (kinds.length > 0) this.damagedIn = this.host.life;
    for (const kind of kinds) this.count(kind);
    this.retention?.onDamaged(this.disk);
  }

  private async boot(): Promise<RunningProcess> {
    const { host, group, name, disk } = this;
    const { clock } = host;
    const owner = { cluster: 'simulation', node: name };
    const mounted = disk.mounted();
    const fileSystem = group.sabotage?.fileSystem?.(mounted) ?? mounted;
    const found = FileDiskIdentity.read(SIMULATED_DATA_DIRECTORY, fileSystem);
    const options = { ...owner, directory: SIMULATED_DATA_DIRECTORY, clock, fileSystem };
    const archive = this.retention?.openArchive(mounted) ?? null;
    const log = await openNodeLog({
      ...options,
      ...(archive && { archive }),
      segmentBytes: SEGMENT_BYTES,
      syncMode: 'pool',
    });
    const hasLog = log.recovered().length > 0;
    const identity =
      found ?? (await FileDiskIdentity.create(SIMULATED_DATA_DIRECTORY, hasLog, fileSystem));
    group.sabotage?.spoil?.(log);
    const trustsNames = group.sabotage?.trustsNames === true;
    const { life } = host;
    const watch = new SimulatedMembershipReconciler(name, PARTITION, identity, group.changing);
    if (!trustsNames) {
      const peers = watch.peersOr(group.members);
      const hello = (): JoinHandshake => watch.hello(peers, hasLog || this.running !== null);
      if (host.life === life) this.greeting = hello;
      await watch.join(hello(), clock, async (peer) => {
        const answer = await group.ask(name, peer);
        return host.life === life ? answer : null;
      });
    } else await watch.joinByName();
    const snapshots = openSnapshotStore({
      directory: SIMULATED_DATA_DIRECTORY,
      fileSystem: group.sabotage?.snapshotFileSystem?.(mounted) ?? mounted,
      nextTurn: () => new Promise((resolve) => void host.later(0, resolve)),
    });
    const stores = { disk, log, snapshots, archive };
    group.sabotage?.spoilStores?.(stores, () => group.oracle.horizon);
    const retention = this.retention?.attach(stores, () => this.newMachine(life));
    const { isMember, names: members } = watch;
    const membership = trustsNames ? {} : { disk: identity.own, isMember };
    const transport = createSimulatedTransport(group.hub, host, membership);
    let machine: KvStateMachine | null = null;
    const node = createRaftNode({
      self: name,
      log,
      snapshots,
      transport,
      stateMachine: () => (machine = this.newMachine(life)),
      replayer: new SimulatedLogReplayer(host, log, snapshots),
      onReplayed: (_partition, fault) => this.count(fault === null ? 'replays' : 'lostReplays'),
      clock,
      random: seededRandom(this.random.below(1 << 30)),
      turns: { next: (callback) => void host.later(0, callback) },
      onFatal: (fault) => this.onFatal(life, fault),
      onPartitionStopped: (_partition, fault) => this.onStopped(life, fault),
      onSlownessChange: (slowness) => this.count(slowness === null ? 'slowReturns' : 'slowNodes'),
      ...(retention && { retention }),
      limits: group.limits,
      members,
      leaderPlacement: this.placement?.leaderPlacement,
    });
    await node.start();
    const isNewcomer = watch.isNewcomer && group.sabotage?.newcomersVote !== true;
    if (this.placement === null) await node.openPartition(PARTITION, group.bootstrap, isNewcomer);
    else {
      watch.placementFollower = this.placement.attach({
        node,
        disk,
        diskId: identity.own,
        bootstrap: group.bootstrap,
        isNewcomer: isNewcomer || !group.bootstrap.voters.includes(name),
        onOpening: () => this.retention?.onCreated(disk),
      });
    }
    watch.follow(node, clock, () => {
      if (host.life === life) this.keepOut();
    });
    const replica = findPrivateRaftPartition(node, PARTITION)?.replica;
    if (replica !== undefined) injectPlantedBug(group.sabotage, replica);
    return { node, log, transport, machine: () => machine, isMember: () => watch.isMemberNow };
  }

  /**
   * Creates a state machine that reports applied entries to the invariant checker. It stops
   * reporting when the simulated process exits.
   */
  private newMachine(life: number): KvStateMachine {
    const { host, name } = this;
    const { oracle, sabotage } = this.group;
    const machine: KvStateMachine = new KvStateMachine(
      {
        applied: (entry, effect, digest) => {
          if (host.life !== life) return;
          oracle.onApply(name, entry, effect, digest);
          oracle.horizon = Math.max(oracle.horizon, machine.horizonIndex());
        },
        restored: (index, digest) => {
          if (host.life === life) oracle.onRestore(name, index, digest);
        },
      },
      sabotage?.machine ?? NO_STATE_MACHINE_BUGS,
    );
    return machine;
  }

  private partition(): PartitionStatus | null {
    const status = this.running?.node.status(PARTITION) ?? null;
    const dead = status?.state === 'stopped' || status?.state === 'corrupt';
    return dead ? null : status;
  }

  private leave(): void {
    this.host.kill();
    const { running } = this;
    this.running = null;
    this.greeting = null;
    void running?.transport.close();
    void running?.node.stop();
  }

  private onFatal(life: number, fault: Error): void {
    if (this.host.life !== life) return;
    this.lastTrouble = String(fault);
    this.die('fatal');
  }

  private onBootFailed(fault: unknown): void {
    this.lastTrouble = String(fault);
    if (fault instanceof NotAdmitted) this.keepOut();
    else this.die('failedBoots');
  }

  /**
   * Stops a node that the cluster has refused to admit. If the run simulates an operator who adds
   * and removes nodes, the stopped node restarts later and tries to join again.
   */
  private keepOut(): void {
    this.count('keptOut');
    this.leave();
    if (this.group.changing === null) return;
    this.disk.crash();
    this.startAfter(150);
  }

  private onStopped(life: number, fault: Error): void {
    if (this.host.life !== life || this.disk.cutDuring !== null) return;
    const { world } = this.host;
    world.fail(
      fault instanceof Violation ? fault : new Violation(`${this.name}: ${fault.message}`),
    );
  }

  private count(kind: string): void {
    this.counts[kind] = (this.counts[kind] ?? 0) + 1;
  }
}
