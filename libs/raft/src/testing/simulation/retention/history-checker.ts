import { asLogIndex, type LogIndex, type NodeName, type PartitionId } from '@metad/foundation';
import type { Entry } from '../../../core/index.js';
import type { LogEntryArchive } from '../../../storage/archive-port.js';
import type { NodeWriteAheadLog } from '../../../storage/log-port.js';
import type { SnapshotStore } from '../../../storage/snapshot-port.js';
import { openSnapshotStore } from '../../../storage/snapshots/file-snapshot-store.js';
import type { SimulatedDisk } from '../../simulated-disk.js';
import { SIMULATED_DATA_DIRECTORY } from '../nodes/swappable-disks.js';
import type { Oracle } from '../oracle/oracle.js';
import { assertInvariant } from '../oracle/violation.js';
import { KvStateMachine, NO_STATE_MACHINE_BUGS } from '../workload/kv-state-machine.js';

/** The stores that one process of a simulated node has opened on its disk. */
export interface NodeStores {
  readonly disk: SimulatedDisk;
  readonly log: NodeWriteAheadLog;
  readonly snapshots: SnapshotStore;
  readonly archive: LogEntryArchive | null;
}

/**
 * Checks the retention invariants on the files of one node.
 *
 * A replica's history is complete if it has a durable snapshot at or before the horizon and every
 * later entry. Trimming and power failures must never make a complete history incomplete. Only
 * installing a leader's snapshot, damage to the log and a full disk may do so.
 *
 * The files are checked around every removal and after every restart. At the end of a run, no member
 * may hold history up to the horizon, and a replay from each base must pass through the same states
 * as the cluster. A replica with a gap after its base is not replayed.
 */
export class HistoryChecker {
  /** The disks whose history was complete at the last check and must still be complete. */
  private readonly complete = new WeakSet<SimulatedDisk>();

  constructor(
    private readonly name: NodeName,
    private readonly partition: PartitionId,
    private readonly oracle: Oracle,
    /** False if the node discards compacted entries or lets archive files expire. */
    private readonly keepsArchive: boolean,
  ) {}

  /** Allows the disk's history to be incomplete until a check finds it complete again. */
  allowGap(disk: SimulatedDisk): void {
    this.complete.delete(disk);
  }

  /** Checks that a durable snapshot covers the entries up to `through`, which are being removed. */
  checkRemoval(stores: NodeStores, through: LogIndex): void {
    assertInvariant(
      !this.keepsArchive || through <= this.oracle.horizon,
      () => `retention: ${this.name} removes entries up to ${through}, which is after the horizon`,
    );
    assertInvariant(
      this.durableSnapshots(stores).some((index) => index >= through),
      () => `retention: ${this.name} removes entries up to ${through} without a durable snapshot`,
    );
  }

  checkHistory(stores: NodeStores): void {
    if (!this.keepsArchive) return;
    const starts = [0, ...this.durableSnapshots(stores)];
    const isComplete = starts.some(
      (start) => start <= this.oracle.horizon && this.holdsEntriesAfter(stores, start),
    );
    if (isComplete) this.complete.add(stores.disk);
    assertInvariant(
      isComplete || !this.complete.has(stores.disk),
      () =>
        `retention: ${this.name} has no durable base for horizon ${this.oracle.horizon}: its ` +
        `snapshots are at ${starts.slice(1).join()}, its archive holds ` +
        `${JSON.stringify(stores.archive?.ranges(this.partition))}, and its log begins at ` +
        `${stores.log.partition(this.partition).firstIndex()}`,
    );
  }

  /**
   * Replays the node's entries on its base, and compares each state with the state that the cluster
   * had at that index. Returns false if the replica has a gap after its base.
   */
  async checkReplay(stores: NodeStores, base: LogIndex, applied: LogIndex): Promise<boolean> {
    const { name, oracle, partition } = this;
    const machine = new KvStateMachine(
      {
        applied: (entry, effect, digest) => oracle.onApply(name, entry, effect, digest),
        restored: (index, digest) => oracle.onRestore(name, index, digest),
      },
      NO_STATE_MACHINE_BUGS,
    );
    const meta = stores.snapshots.newestUpTo(partition, base)?.meta;
    if (meta !== undefined) await machine.restore(meta, stores.snapshots.read(partition, base));
    if (!this.holdsEntriesAfter(stores, base)) return false;
    for await (const entry of this.entriesAfter(stores, base)) {
      if (entry.index <= applied) machine.apply(entry);
    }
    assertInvariant(
      machine.appliedIndex() === applied,
      () => `retention: a replay on ${name} ends at ${machine.appliedIndex()}, not at ${applied}`,
    );
    return true;
  }

  /** Checks that no file that would survive a power failure holds history up to the horizon. */
  checkRemoved({ disk }: NodeStores, horizon: LogIndex): void {
    const files = disk.synced();
    const removed = [...this.oracle.applied]
      .filter(([index, { data }]) => index <= horizon && data.includes(' retain '))
      .map(([, { data }]) => data);
    for (const path of files.paths()) {
      const [, folder, index] = /(snapshots|archive)\/p\d+\.(\d{15})/.exec(path) ?? [];
      const text = Buffer.from(files.bytesOf(path)).toString('latin1');
      const isTooOld =
        folder === undefined
          ? removed.some((command) => text.includes(command))
          : Number(index) < (folder === 'archive' ? horizon + 1 : horizon);
      assertInvariant(
        !isTooOld,
        () => `retention: ${path} on ${this.name} holds history up to the horizon ${horizon}`,
      );
    }
  }

  private durableSnapshots({ disk, snapshots }: NodeStores): LogIndex[] {
    const fileSystem = disk.synced();
    const durable = openSnapshotStore({ directory: SIMULATED_DATA_DIRECTORY, fileSystem });
    return snapshots
      .indexes(this.partition)
      .filter((index) => durable.newestUpTo(this.partition, index)?.meta.index === index);
  }

  private holdsEntriesAfter({ log, archive }: NodeStores, index: number): boolean {
    const compacted = log.partition(this.partition).firstIndex() - 1;
    const ranges = archive?.ranges(this.partition) ?? [];
    return (
      index >= compacted ||
      ranges.some(({ first, last }) => first <= index + 1 && last >= compacted)
    );
  }

  private async *entriesAfter({ log, archive }: NodeStores, index: number): AsyncGenerator<Entry> {
    const stored = log.partition(this.partition);
    const from = asLogIndex(Math.max(index + 1, stored.firstIndex()));
    const to = asLogIndex(stored.lastIndex() + 1);
    const inLog = from < to ? (stored.entries(from, to, Infinity) ?? []) : [];
    if (archive !== null && index + 1 < from) {
      for await (const run of archive.read(this.partition, asLogIndex(index + 1))) {
        yield* run.filter((entry) => entry.index < from);
        if (run.some((entry) => entry.index >= from - 1)) break;
      }
    }
    yield* inLog;
  }
}
