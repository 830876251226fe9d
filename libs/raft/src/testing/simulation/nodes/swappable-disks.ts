import type { Clock, NodeName, Random } from '@metad/foundation';
import { DURABILITY_MARK_FIELD_OFFSETS, readUint48At } from '../../../codec/index.js';
import type { NodeWriteAheadLog } from '../../../storage/log-port.js';
import { FileDiskIdentity } from '../../../storage/disk/file-disk-identity.js';
import { PeerDurabilityMarkStore } from '../../../storage/wal/peer-durability-mark-store.js';
import { SimulatedDisk } from '../../simulated-disk.js';

export const SIMULATED_DATA_DIRECTORY = '/data';

/**
 * Holds the disks of one simulated machine: the mounted disk, a temporarily removed disk, an old
 * replaced disk and a copy for rollbacks. Disks may be swapped or copied only while the machine is
 * off.
 */
export class SwappableDisks {
  mounted: SimulatedDisk;
  /** The node's own disk, while another disk is temporarily mounted instead. */
  private removed: SimulatedDisk | null = null;
  /** The disk that the node used before its last permanent disk replacement. */
  private former: SimulatedDisk | null = null;
  /**
   * An earlier copy of the disk, used to simulate a rollback. `since` is the log's token
   * (durability mark) for the first fsynced write after the copy was made.
   */
  private copy: { readonly disk: SimulatedDisk; since: Uint8Array | null } | null = null;
  /**
   * Identifies the last fsynced write that a disk rollback discarded. The value is the token
   * (durability mark) that the log issued for that write.
   */
  private lost: Uint8Array | null = null;

  constructor(
    private readonly clock: Clock,
    private readonly random: Random,
  ) {
    this.mounted = this.newDisk();
  }

  private newDisk(): SimulatedDisk {
    return new SimulatedDisk({ clock: this.clock, seed: this.random.below(1 << 30) });
  }

  /**
   * Temporarily replaces the node's disk with an empty disk. Does nothing if the node has not
   * joined a cluster yet.
   */
  remove(): void {
    if (this.removed !== null || !hasJoinedCluster(this.mounted)) return;
    this.removed = this.mounted;
    this.mounted = this.newDisk();
    this.copy = null;
  }

  get isRemoved(): boolean {
    return this.removed !== null;
  }

  /** Mounts the node's own disk again after a temporary swap. */
  giveBack(): void {
    // A copy of the temporary disk is no earlier state of the node's own disk.
    if (this.removed !== null) this.copy = null;
    this.mounted = this.removed ?? this.mounted;
    this.removed = null;
  }

  /** Permanently replaces the node's disk with an empty one. */
  replace(): void {
    const own = this.removed ?? this.mounted;
    // Keep the old disk for later "wrong disk" faults only if it has joined the cluster. An unused
    // disk is equivalent to a new one, so the cluster would be right to accept it.
    if (hasJoinedCluster(own)) this.former = own;
    this.mounted = this.newDisk();
    this.removed = null;
    this.copy = null;
    this.lost = null;
  }

  /** True if an old, replaced disk is available to be mounted by mistake. */
  get hasFormer(): boolean {
    return this.former !== null && this.removed === null;
  }

  /** Mounts the old, replaced disk, as an operator might by mistake. */
  mistake(): void {
    this.removed = this.mounted;
    this.mounted = this.former ?? this.mounted;
    this.copy = null;
  }

  /** Copies the mounted disk, so that it can be rolled back later. */
  takeCopy(): void {
    this.copy = { disk: this.mounted.clone(this.random.below(1 << 30)), since: null };
  }

  /**
   * Called when the node opens its log. Opening causes an fsynced write. If this is the first
   * opening since the disk was copied, saves the log's token (durability mark) for that write,
   * because it is the first write that the copy lacks.
   */
  opened(log: NodeWriteAheadLog): void {
    if (this.copy !== null) this.copy.since ??= log.mark();
  }

  /**
   * Rolls the disk back to its earlier copy and returns true. Does nothing and returns false unless
   * every peer in `others` can detect the rollback. A peer can detect it if the peer holds a token
   * (durability mark) for a write that this node fsynced after the copy was made.
   */
  putBack(name: NodeName, log: NodeWriteAheadLog, others: readonly SwappableDisks[]): boolean {
    const { copy } = this;
    const since = copy?.since ?? null;
    if (copy === null || since === null) return false;
    if (!others.every((other) => other.hasSeen(name, since))) return false;
    this.lost = log.mark();
    this.mounted = copy.disk;
    this.copy = null;
    return true;
  }

  /**
   * Returns true if the disk was rolled back to an earlier copy and the node has not yet detected
   * the resulting data loss.
   */
  isUnaware(log: NodeWriteAheadLog): boolean {
    if (this.lost !== null && !log.hasLost(this.lost)) this.lost = null;
    return this.lost !== null;
  }

  private hasSeen(name: NodeName, since: Uint8Array): boolean {
    const kept = new PeerDurabilityMarkStore(
      this.mounted.synced(),
      SIMULATED_DATA_DIRECTORY,
    ).marks.get(name);
    return kept !== undefined && batchOf(kept) >= batchOf(since);
  }
}

const hasJoinedCluster = (disk: SimulatedDisk): boolean =>
  Boolean(FileDiskIdentity.read(SIMULATED_DATA_DIRECTORY, disk.synced())?.members);

const batchOf = (mark: Uint8Array): number =>
  readUint48At(mark, DURABILITY_MARK_FIELD_OFFSETS.batch);
