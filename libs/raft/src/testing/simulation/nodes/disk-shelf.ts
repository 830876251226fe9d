import type { Clock, NodeName, Random } from '@metad/foundation';
import { MARK_AT, u48At } from '../../../codec/index.js';
import type { NodeLog } from '../../../storage/log-port.js';
import { FileIdentity } from '../../../storage/disk/file-identity.js';
import { KeptMarks } from '../../../storage/wal/kept-marks.js';
import { SimulatedDisk } from '../../simulated-disk.js';

export const DIRECTORY = '/data';

/** The disks of one machine: the one it runs on, and those that lie beside it. */
export class DiskShelf {
  mounted: SimulatedDisk;
  /** The disk that the node had, while an empty one is in its place. */
  private removed: SimulatedDisk | null = null;
  /** What the node ran on before its disk was replaced. */
  private former: SimulatedDisk | null = null;
  /** What was copied while the machine was off, and the first mark of the log after that. */
  private copy: { readonly disk: SimulatedDisk; since: Uint8Array | null } | null = null;
  /** The last mark of a disk in whose place the copy was put. */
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

  /** The machine is off: an empty disk takes the place of its own, if that has had a part. */
  remove(): void {
    if (this.removed !== null || !hadPart(this.mounted)) return;
    this.removed = this.mounted;
    this.mounted = this.newDisk();
    this.copy = null;
  }

  get isRemoved(): boolean {
    return this.removed !== null;
  }

  /** The machine is off: its own disk comes back. */
  giveBack(): void {
    this.mounted = this.removed ?? this.mounted;
    this.removed = null;
  }

  /** The machine is off: an empty disk takes the place of its own, for good. */
  replace(): void {
    const own = this.removed ?? this.mounted;
    // One that never had a part would be taken for the new one, and rightly so.
    if (hadPart(own)) this.former = own;
    this.mounted = this.newDisk();
    this.removed = null;
    this.copy = null;
    this.lost = null;
  }

  /** A disk that was replaced lies beside the machine. */
  get hasFormer(): boolean {
    return this.former !== null && this.removed === null;
  }

  /** The machine is off: by mistake it gets that one. */
  mistake(): void {
    this.removed = this.mounted;
    this.mounted = this.former ?? this.mounted;
    this.copy = null;
  }

  /** The machine is off. */
  takeCopy(): void {
    this.copy = { disk: this.mounted.clone(this.random.below(1 << 30)), since: null };
  }

  /** The machine runs on this log. */
  opened(log: NodeLog): void {
    if (this.copy !== null) this.copy.since ??= log.mark();
  }

  /**
   * The machine is off: the copy takes the place of its disk. Only when all `others` have written
   * down that the log went on after it was made: who never heard of that cannot tell.
   */
  putBack(name: NodeName, log: NodeLog, others: readonly DiskShelf[]): boolean {
    const { copy } = this;
    const since = copy?.since ?? null;
    if (copy === null || since === null) return false;
    if (!others.every((other) => other.hasSeen(name, since))) return false;
    this.lost = log.mark();
    this.mounted = copy.disk;
    this.copy = null;
    return true;
  }

  /** Its log has not been told yet that it was put back. */
  isUnaware(log: NodeLog): boolean {
    if (this.lost !== null && !log.hasLost(this.lost)) this.lost = null;
    return this.lost !== null;
  }

  private hasSeen(name: NodeName, since: Uint8Array): boolean {
    const kept = new KeptMarks(this.mounted.synced(), DIRECTORY).marks.get(name);
    return kept !== undefined && batchOf(kept) >= batchOf(since);
  }
}

const hadPart = (disk: SimulatedDisk): boolean =>
  Boolean(FileIdentity.read(DIRECTORY, disk.synced())?.members);

const batchOf = (mark: Uint8Array): number => u48At(mark, MARK_AT.batch);
