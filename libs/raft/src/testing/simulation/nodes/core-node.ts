import { asLogIndex, asRaftTerm, type LogIndex, type NodeName } from '@metad/foundation';
import type {
  ConfChange,
  ConfState,
  Message,
  Ready,
  Replica,
  ReplicaOptions,
  ReplicaStatus,
  SnapshotMeta,
} from '../../../core/index.js';
import { testReplicaOptions } from '../../replica-group.js';
import type { DiskFaults } from '../faults/plan.js';
import type { Oracle, ObservedNodeState } from '../oracle/oracle.js';
import { KvStateMachine, type KvStateMachineBugs } from '../workload/kv-state-machine.js';
import type { SimulatedHost } from '../world/simulated-host.js';
import { CoreDisk } from './core-disk.js';
import { PendingClientRequests } from './pending-client-requests.js';
import { getInternalRaftState } from './raft-internals.js';
import type { ProposalOutcome, SimulatedNode } from './sim-node.js';

/** The settings and callbacks shared by all nodes of a simulation that runs only the Raft core. */
interface CoreGroup {
  readonly oracle: Oracle;
  readonly bootstrap: ConfState;
  readonly tickMs: number;
  readonly makesUpTicks: boolean;
  readonly options: Partial<ReplicaOptions>;
  readonly snapshotEntries: number;
  readonly bugs: KvStateMachineBugs;
  createReplica(options: ReplicaOptions): Replica;
  /** Sends a Raft message. For `installSnapshot`, `image` is the snapshot data. */
  send(message: Message, image: Uint8Array | null): void;
}

/**
 * A simulated node that consists of the Raft core, a minimal driver and a simulated disk. It runs
 * many times faster than `FullNode`, which uses the production driver and log, so it finds bugs in
 * the core sooner.
 */
export class CoreNode implements SimulatedNode {
  readonly name: NodeName;
  readonly disk: CoreDisk;
  readonly damaged = false;
  readonly lastTrouble = null;
  private replica: Replica | null = null;
  private machine: KvStateMachine;
  private outcomes = new PendingClientRequests();
  private snapshotAt = asLogIndex(0);
  /** The time, on this node's clock, of the last tick that was delivered to the Raft core. */
  private tickedUntil = 0;
  /** Snapshot data that was received but is not yet installed, by log index. */
  private images = new Map<LogIndex, Uint8Array>();

  constructor(
    readonly host: SimulatedHost,
    private readonly group: CoreGroup,
  ) {
    this.name = host.name;
    this.disk = new CoreDisk(host, group.bootstrap);
    this.machine = this.newMachine();
  }

  start(): void {
    const { disk, group, host } = this;
    host.boot();
    const { index, conf } = disk.log.snapshot();
    this.machine = this.newMachine();
    if (disk.image !== null) this.machine.load(disk.image);
    this.snapshotAt = index;
    const { hardState } = disk;
    const seed = host.world.random.below(1 << 30);
    const overrides = { ...group.options, hardState, conf, applied: index, seed };
    this.replica = group.createReplica(testReplicaOptions(this.name, disk.log, overrides));
    this.tickedUntil = host.clock.monotonic();
    host.later(host.world.random.fraction() * group.tickMs, () => this.ticking());
  }

  crash(): void {
    this.host.kill();
    this.disk.crash();
    this.replica = null;
    this.images.clear();
    this.outcomes = new PendingClientRequests();
  }

  receive(message: Message, image: Uint8Array | null): void {
    this.host.run(() => {
      if (message.kind === 'installSnapshot' && image !== null) {
        this.images.set(message.snapshot.index, image);
      }
      this.catchUp();
      this.replica?.step(message);
      this.work();
    });
  }

  propose(data: Uint8Array, done: (fate: ProposalOutcome) => void): void {
    this.catchUp();
    const result = this.replica?.propose([data]);
    if (result?.accepted !== true) {
      done('dropped');
      return;
    }
    this.outcomes.await(result.index, result.term, done);
    this.work();
  }

  read(key: string, done: (value: string | null) => void): void {
    if (this.replica === null) return;
    this.catchUp();
    const context = this.outcomes.awaitRead((index) => {
      if (index === 0) done(null);
      else this.outcomes.awaitApplied(index, () => done(this.machine.get(key)));
    });
    this.replica.readIndex(context);
    this.work();
  }

  status(): ReplicaStatus | null {
    return this.replica?.status() ?? null;
  }

  witness(): ObservedNodeState | null {
    const { name, host, replica } = this;
    if (replica === null) return null;
    return { name, life: host.life, raft: getInternalRaftState(replica) };
  }

  transfer(to: NodeName): void {
    this.act((replica) => replica.transferLeadership(to));
  }

  changeMembers(change: ConfChange): void {
    this.act((replica) => replica.proposeConfChange(change));
  }

  leaderGone(leader: NodeName, campaign: boolean): void {
    this.act((replica) => {
      if (replica.status().leader !== leader) return;
      if (campaign) replica.campaign();
      else replica.forgetLeader();
    });
  }

  get counts(): Readonly<Record<string, number>> {
    const { writes: _writes, ...counts } = this.disk.counts;
    return counts;
  }

  diskFaults(faults: DiskFaults): void {
    this.disk.faults = faults;
  }

  // The following methods inject faults into files. They do nothing here, because this node runs
  // only the Raft core and has no files. `FullNode` implements them.
  fullDisk(): void {}
  failSync(): void {}
  rot(): void {}
  loseDisk(): void {}
  copyDisk(): void {}

  giveDiskBack(): boolean {
    return false;
  }

  putDiskBack(): boolean {
    return false;
  }

  slowDisk(factor: number): void {
    this.disk.slowness = factor;
  }

  snapshot(): void {
    const { replica, disk, machine } = this;
    if (replica === null || machine.appliedIndex() <= disk.log.snapshot().index) return;
    const { applied: index, conf } = replica.status();
    const at = disk.log.termAt(index);
    if (at === null || index !== machine.appliedIndex()) return;
    const meta: SnapshotMeta = { index, term: at, conf };
    const image = machine.serialize();
    this.snapshotAt = index;
    // Compact the log only after a delay that simulates syncing the snapshot, because the snapshot
    // must be durable first.
    this.host.later(disk.faults.syncMs, () => {
      if (index <= disk.log.snapshot().index || disk.log.termAt(index) !== at) return;
      disk.image = image;
      const trailing = this.host.world.random.below(20);
      disk.log.compact(meta, asLogIndex(Math.max(disk.log.firstIndex() - 1, index - trailing)));
      replica.compacted();
    });
  }

  private act(what: (replica: Replica) => void): void {
    this.host.run(() => {
      this.catchUp();
      if (this.replica !== null) what(this.replica);
      this.work();
    });
  }

  private ticking(): void {
    this.host.clock.after(this.group.tickMs, () => this.ticking());
    if (this.group.makesUpTicks) this.catchUp();
    // Deliver one tick even after a long process pause, so that the pause does not trigger an
    // election.
    else this.replica?.tick();
    this.work();
  }

  private catchUp(): void {
    const { makesUpTicks, tickMs } = this.group;
    if (!makesUpTicks) return;
    for (const now = this.host.clock.monotonic(); this.tickedUntil + tickMs <= now;) {
      this.tickedUntil += tickMs;
      this.replica?.tick();
    }
  }

  private newMachine(): KvStateMachine {
    const { group, name } = this;
    const observer = {
      applied: group.oracle.onApply.bind(group.oracle, name),
      restored: group.oracle.onRestore.bind(group.oracle, name),
    };
    return new KvStateMachine(observer, group.bugs);
  }

  private work(): void {
    while (this.replica?.hasReady() === true) this.perform(this.replica.takeReady());
  }

  private perform(ready: Ready): void {
    const { life } = this.host;
    const image = ready.snapshot === null ? null : this.imageOf(ready.snapshot);
    this.post(ready.messages);
    for (const { context, index } of ready.readStates) this.outcomes.readAt(context, index);
    this.disk.write(ready, image, () => {
      if (this.host.life === life) this.written(ready, image);
    });
    for (const entry of ready.committed) {
      this.machine.apply(entry);
      this.outcomes.applied(entry);
    }
    const last = ready.committed[ready.committed.length - 1];
    if (last !== undefined) this.replica?.applied(last.index);
    if (ready.softState !== null && ready.softState.role !== 'leader') this.outcomes.lost();
    if (this.machine.appliedIndex() - this.snapshotAt >= this.group.snapshotEntries) {
      this.snapshot();
    }
  }

  private written(ready: Ready, image: Uint8Array | null): void {
    const last = ready.entries[ready.entries.length - 1];
    const snapshotIndex = ready.snapshot?.index ?? asLogIndex(0);
    if (ready.awaitsPersist) {
      this.replica?.persisted(
        last?.index ?? asLogIndex(0),
        last?.term ?? asRaftTerm(0),
        snapshotIndex,
      );
    }
    if (image !== null && snapshotIndex > this.machine.appliedIndex()) {
      this.machine.load(image);
      this.snapshotAt = snapshotIndex;
      this.replica?.applied(snapshotIndex);
      this.outcomes.appliedTo(snapshotIndex);
    }
    this.post(ready.messagesAfterPersist);
    this.work();
  }

  private imageOf(snapshot: SnapshotMeta): Uint8Array {
    const image = this.images.get(snapshot.index);
    if (image === undefined)
      throw new Error(`no data was received for the snapshot at index ${snapshot.index}`);
    this.images.clear();
    return image;
  }

  private post(messages: readonly Message[]): void {
    for (const message of messages) {
      const isSnapshot = message.kind === 'installSnapshot';
      this.group.send(message, isSnapshot ? this.disk.image : null);
    }
  }
}
