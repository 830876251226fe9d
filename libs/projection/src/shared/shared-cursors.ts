import type { LogIndex, PartitionId } from '@metad/foundation';
import { DatabaseWentBack, FencedError } from '../checkpoint/checkpoint.js';
import { readCursors } from '../checkpoint/checkpoint-store.js';
import { loadParked } from '../dead-letter/parked.js';
import { lowestIndex } from '../processor/feed.js';
import type { ProcessorPorts } from '../processor/processor-options.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { WrittenTables } from '../processor/written-tables.js';
import { FollowedTables } from './followed-tables.js';
import type { TableHint } from './table-hints.js';

/** How long a reader on another node keeps this one from gathering; it says so again. */
const hurriedMs = 100;

/** Of the processor that writes what is this node's. */
interface SharedPorts extends ProcessorPorts {
  live(): readonly ProjectionVersion[];
  /** There is a reason to write, or to end, at once. */
  hurry(): void;
}

/**
 * Cursors of tables that several nodes write, each the partitions that it leads. `writes` says who
 * should; who may, the compare-and-set of the checkpoints decides. A node goes on from a cursor
 * only while it is where the node itself left it:
 *
 *     begins to lead, or lost a race → the partition's cursors are read again before it is fed
 *     another node leads             → its checkpoints are read as they move, for whoever waits
 */
export class SharedCursors {
  /** Partitions whose cursors are where this node left them. */
  private readonly mine = new Set<PartitionId>();
  /** Of other nodes: partitions whose log has moved further than their tables were seen to. */
  private readonly behind = new Set<PartitionId>();
  private readonly followed: FollowedTables;
  /** Until all cursors are read, nobody else reads any. */
  private isLoading = true;
  private leave: () => void = () => undefined;
  private reading: Promise<void> = Promise.resolve();
  /** Monotonic time until which a reader waits on another node. */
  private hurriedUntil = -Infinity;
  /** The tables hold less than they did, as was found while others were followed. */
  private loss: DatabaseWentBack | FencedError | null = null;

  constructor(
    private readonly ports: SharedPorts,
    private readonly written: WrittenTables,
  ) {
    const { clock, hints } = ports;
    this.followed = new FollowedTables({
      clock,
      ...(hints && { hints }),
      awaited: () => [...written.awaited()].filter((partition) => !this.mine.has(partition)),
      behind: () => [...this.behind],
      look: (partitions) => this.follow(partitions),
    });
  }

  start(): void {
    this.leave = this.ports.hints?.hear((hint) => this.heard(hint)) ?? this.leave;
    this.followed.start();
  }

  async stop(): Promise<void> {
    this.leave();
    await this.followed.stop();
  }

  /** A reader begins to wait on this node. */
  awaited(): void {
    this.followed.hurry();
  }

  /** True while a reader on another node waits for what this one writes. */
  get isHurried(): boolean {
    return this.ports.clock.monotonic() < this.hurriedUntil;
  }

  private heard({ what, partitions }: TableHint): void {
    if (what === 'written') {
      if (partitions.some((partition) => !this.mine.has(partition))) this.followed.hurry();
    } else if (what === 'awaited' && partitions.some((partition) => this.mine.has(partition))) {
      this.hurriedUntil = this.ports.clock.monotonic() + hurriedMs;
      this.ports.hurry();
    }
  }

  /**
   * All cursors are about to be read. Resolves when no other answer is under way: one from before a
   * checkpoint was made would take its cursor away again.
   */
  async loading(): Promise<void> {
    this.isLoading = true;
    await this.reading;
  }

  /** All cursors have just been read. */
  loaded(): void {
    this.isLoading = false;
    this.loss = null;
    this.mine.clear();
    for (const partition of this.ports.partitions()) {
      (this.isWriter(partition) ? this.mine : this.behind).add(partition);
    }
  }

  /** The log of a partition moved. False when its rows are another node's to write. */
  advanced(partition: PartitionId): boolean {
    if (this.isWriter(partition)) return true;
    this.mine.delete(partition);
    this.behind.add(partition);
    return false;
  }

  isMine(partition: PartitionId): boolean {
    return this.mine.has(partition);
  }

  /** Another node has moved a checkpoint of the partition, or put another version in use. */
  lost(partition: PartitionId): void {
    this.mine.delete(partition);
  }

  /** This node has written rows of these partitions. */
  wrote(partitions: ReadonlySet<PartitionId>): void {
    if (partitions.size > 0) {
      this.ports.hints?.tell({ what: 'written', partitions: [...partitions] });
    }
  }

  /**
   * Takes what is not this node's out of `dirty`, and reads the cursors of what has become so.
   * `writing` is the batch before: only after it does the database say where to go on.
   */
  async takeOver(dirty: Set<PartitionId>, writing: Promise<void>): Promise<void> {
    if (this.loss) throw this.loss;
    for (const partition of this.behind) if (this.isWriter(partition)) dirty.add(partition);
    for (const partition of dirty) if (!this.advanced(partition)) dirty.delete(partition);
    if ([...dirty].every((partition) => this.mine.has(partition))) return;
    await writing;
    const gained = [...dirty].filter((partition) => !this.mine.has(partition));
    await this.read(gained);
    for (const version of this.ports.live()) {
      if (version.definition.onFailure === 'park') await loadParked(this.ports.database, version);
    }
    for (const partition of gained) {
      this.mine.add(partition);
      this.behind.delete(partition);
    }
  }

  /** Reads all cursors of the others. */
  async refresh(): Promise<void> {
    await this.read(this.ports.partitions().filter((partition) => !this.mine.has(partition)));
  }

  /** Learns how far the others' rows are. */
  private async follow(partitions: readonly PartitionId[]): Promise<void> {
    if (this.isLoading) return;
    try {
      await this.read(partitions);
    } catch (error) {
      if (!(error instanceof DatabaseWentBack || error instanceof FencedError)) throw error;
      this.loss = error;
      this.ports.hurry();
    }
    for (const partition of partitions) {
      const head = this.ports.source.head(partition);
      const isThere = ({ cursors, fault }: ProjectionVersion): boolean =>
        fault !== null || (cursors.get(partition)?.index ?? head) >= head;
      if (this.ports.live().every(isThere)) this.behind.delete(partition);
    }
  }

  private isWriter(partition: PartitionId): boolean {
    return this.ports.writes?.(partition) !== false;
  }

  /**
   * One after the other: an answer that overtook another would take cursors back. Throws
   * `DatabaseWentBack` when the tables hold less than they did.
   */
  private read(partitions: readonly PartitionId[]): Promise<void> {
    if (partitions.length === 0) return Promise.resolve();
    const read = this.reading.then(() => this.readNow(partitions));
    this.reading = read.catch(() => undefined);
    return read;
  }

  private async readNow(partitions: readonly PartitionId[]): Promise<void> {
    const live = this.ports.live();
    const held = live.map(({ name }): LogIndex[] =>
      partitions.map((one) => this.written.indexOf(name, one)),
    );
    const from = partitions.map((partition) => lowestIndex(partition, live));
    // What was taken over meanwhile is this node's to move.
    const isOthers = (partition: PartitionId): boolean => !this.mine.has(partition);
    await readCursors(this.ports.database, live, partitions, isOthers);
    for (const [place, partition] of partitions.entries()) {
      if (!isOthers(partition)) continue;
      // Whoever takes a partition over goes on from there: the entries after it stay in memory.
      const to = lowestIndex(partition, live);
      if (to !== null) this.ports.source.moved?.(partition, from[place] ?? to, to);
      for (const [at, { name, cursors }] of live.entries()) {
        const [cursor, before] = [cursors.get(partition), held[at]?.[place] ?? 0];
        if (!cursor) continue;
        if (cursor.index < before) {
          const held = `index ${cursor.index} of partition ${partition}`;
          throw new DatabaseWentBack(`${name} holds ${held}, where ${before} was written`);
        }
        this.written.moved(name, partition, cursor.checkpoint());
      }
    }
  }
}
