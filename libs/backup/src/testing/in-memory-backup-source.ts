import {
  asLogIndex,
  asNodeName,
  asPartitionId,
  asRaftTerm,
  type Clock,
  type PartitionId,
} from '@metad/foundation';
import {
  decodeStateMachineEntry,
  encodeJsonLogEntry,
  SystemStateMachine,
  type SystemCommand,
} from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { MemorySnapshotStore } from '@metad/raft/testing';
import type { Entry, StateMachine } from '@metad/raft';
import type {
  BackupSource,
  ClusterIdentityAndVersion,
  PartitionBackupPosition,
} from '../create/backup-source.js';

const CONF = {
  voters: [asNodeName('n1')],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};
const runEntriesMax = 7;

/** In-memory backup source for tests, with partition 0 and one user partition. */
export class InMemoryBackupSource implements BackupSource {
  facts: ClusterIdentityAndVersion = {
    cluster: 'metad',
    clusterId: 'c1',
    incarnation: 'i1',
    featureLevel: 1,
    program: '0.1.0',
  };
  readonly log = new StateMachineHarness(BUILT_IN_KINDS);
  readonly snapshots = new MemorySnapshotStore();
  private readonly system: Entry[] = [];
  private readonly systemMachine = new SystemStateMachine(() => undefined);
  /** Index of the first entry that has not been compacted, per partition. */
  readonly firstHeld = new Map<number, number>();
  /** Index of the user partition's retention horizon, as the node reports it. */
  horizon = 0;
  /** Called before each reply, so that a test can change the cluster during a backup. */
  onAsked: (what: 'mark' | 'chunks' | 'entries', partition: number) => void | Promise<void> = () =>
    undefined;
  /** Clock that follows the simulated log time. Its timers fire immediately. */
  readonly clock: Clock = {
    now: () => this.log.now + this.log.wallOffset,
    monotonic: () => this.log.now,
    after: (_delayMs, callback) => {
      queueMicrotask(callback);
      return () => undefined;
    },
  };
  /** The latest time that a backup has reported to this fake cluster as fully backed up. */
  noted = 0;
  private sent = 0;

  constructor(featureLevel?: number) {
    if (featureLevel !== undefined) {
      this.log.level = featureLevel;
      this.facts = { ...this.facts, featureLevel };
    }
    this.writeSystem({
      type: 'InitCluster',
      clusterId: 'c1',
      incarnation: 'i1',
      began: { partitions: 1, disks: { n1: 'd1' } },
      ...(featureLevel !== undefined && { featureLevel }),
    });
  }

  /** Appends a command to partition 0, or a no-op entry for null. */
  writeSystem(command: SystemCommand | null): void {
    const entry: Entry = {
      index: asLogIndex(this.system.length + 1),
      term: asRaftTerm(1),
      kind: command === null ? 'noop' : 'command',
      data:
        command === null
          ? new Uint8Array()
          : encodeJsonLogEntry('system', this.log.stamp(), command),
      change: null,
    };
    this.system.push(entry);
    this.systemMachine.apply(entry, undefined);
  }

  /** Writes `count` commands with timestamps one second apart. */
  write(count: number): void {
    for (let at = 0; at < count; at += 1) {
      this.sent += 1;
      this.log.now += 1_000;
      const data = { tenantId: 'acme', resourceId: `db-${this.sent % 50}`, node: `n${this.sent}` };
      this.log.send('AssignResource', data);
    }
  }

  /**
   * Takes a snapshot of both partitions and prunes the user partition to its latest `keep`
   * snapshots.
   */
  async snapshot(keep = 1): Promise<void> {
    await this.take(asPartitionId(0), this.systemMachine);
    await this.take(asPartitionId(1), this.log.machine);
    await this.snapshots.prune(asPartitionId(1), keep);
  }

  private async take(partition: PartitionId, machine: StateMachine): Promise<void> {
    const image = machine.capture();
    const meta = { index: image.index, term: asRaftTerm(1), conf: CONF };
    await this.snapshots.write(partition, meta, image.chunks());
    image.release();
  }

  async cluster() {
    const partitions = [0, 1].map((partition) => ({
      partition: asPartitionId(partition),
      last: asLogIndex(this.entriesOf(partition).length),
    }));
    return { ...this.facts, partitions };
  }

  async mark(partition: PartitionId): Promise<PartitionBackupPosition> {
    await this.onAsked('mark', partition);
    const snapshot = this.snapshots.latest(partition);
    const index = asLogIndex(this.entriesOf(partition).length);
    const time = this.clock.now();
    if (partition === 0) return { index, time, snapshot };
    const { horizon, log } = this;
    const base = this.snapshots.newestUpTo(partition, asLogIndex(horizon));
    const age = log.machine.age() + log.now - this.lastMonotonic();
    return { index, time, snapshot, base, horizon, age };
  }

  /** Returns the leader's monotonic clock reading in the user partition's last command. */
  private lastMonotonic(): number {
    const last = this.log.entries.findLast(({ kind }) => kind === 'command');
    return last === undefined ? this.log.now : decodeStateMachineEntry(last.data, false).monotonic;
  }

  async requestSnapshot(partition: PartitionId): Promise<boolean> {
    await this.take(partition, this.log.machine);
    return true;
  }

  async chunks(partition: PartitionId, index: number, first: number): Promise<Uint8Array[]> {
    await this.onAsked('chunks', partition);
    const chunk = await this.snapshots.readChunk(partition, asLogIndex(index), first);
    return chunk === null ? [] : [chunk];
  }

  async entries(partition: PartitionId, from: number): Promise<readonly Entry[]> {
    await this.onAsked('entries', partition);
    if (from < (this.firstHeld.get(partition) ?? 1)) return [];
    return this.entriesOf(partition).slice(from - 1, from - 1 + runEntriesMax);
  }

  async note(until: number): Promise<void> {
    this.noted = until;
  }

  private entriesOf(partition: number): readonly Entry[] {
    return partition === 0 ? this.system : this.log.entries;
  }
}
