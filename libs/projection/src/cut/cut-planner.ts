import type { AppliedEntry } from '@metad/eventsourcing';
import type { Clock, PartitionId } from '@metad/foundation';
import type { ProjectionBatch } from '../processor/projection-batch.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { CutRepair, type CursorRange } from './cut-repair.js';
import { findGreatestCut, requirementsOf, type Positions } from './cut.js';
import { HoldRequester } from './hold-requester.js';
import { WaitTimer } from './wait-timer.js';
import { WaitingEntries } from './waiting-entries.js';
import { meetsRequirements } from './whole-marks.js';
import type { WholeReadPorts } from './whole-read-ports.js';

/** Maximum wait for a cut. It is shorter than the 5 seconds for which lists and `wait_for` wait. */
const waitMsMax = 3_000;
const waitingBytesMax = 64 * 1024 * 1024;

export interface CutPlannerPorts extends Pick<
  WholeReadPorts,
  'isEnabled' | 'requestSoleWriter' | 'listIndex' | 'setHold'
> {
  readonly clock: Pick<Clock, 'monotonic'>;
  partitions(): readonly PartitionId[];
  versions(): readonly ProjectionVersion[];
  /** Makes the writer read a partition again, and wakes the writer. */
  reread(partition: PartitionId): void;
  onGivingUp(reason: string): void;
}

/**
 * Decides where the batches of the table writer end, so that the tables show whole transactions.
 *
 * An entry without a link goes straight into the batch. A linked entry waits, with those behind it,
 * until a cut contains it. A cut spans partitions, so only the *sole writer*, which writes all of
 * them, writes such an entry. Any other node stops before the entry and asks for a sole writer.
 *
 * One search serves all whole projections. It starts from their lowest cursors, which form a cut
 * too. If no cut is found in time, the writer *gives up*, which means that it stops waiting for
 * cuts. If some projections lag behind the others, it gives up only for those. They catch up
 * without cuts, and are whole again when they reach the others' checkpoints. If none lags, all
 * batches may end inside transactions until `CutRepair` has succeeded.
 *
 * The search only chooses the entries. `seal` checks the finished batch independently, and that
 * check determines the column `is_whole`.
 */
export class CutPlanner {
  readonly waiting = new WaitingEntries();
  private readonly timer: WaitTimer;
  private readonly holds: HoldRequester;
  private readonly repair: CutRepair;
  private isSole = false;
  /** False while no running projection is whole, and from giving up until the repair. */
  private isWhole = false;
  /** The projections from whose cursors the search starts. If there are none, nothing waits. */
  private searching: readonly ProjectionVersion[] = [];
  /** The lagging projections on which the writer has given up. */
  private readonly abandoned = new Set<ProjectionVersion>();

  constructor(private readonly ports: CutPlannerPorts) {
    this.timer = new WaitTimer(ports.clock);
    this.holds = new HoldRequester(ports.clock, (isHeld) => ports.setHold(isHeld));
    const wake = (): void => ports.partitions().forEach((one) => ports.reread(one));
    this.repair = new CutRepair({ ...ports, wake });
  }

  get isHolding(): boolean {
    return this.holds.isHolding;
  }

  /** Call it before each batch is collected. `isSole` requires the cursors of all partitions. */
  begin(isSole: boolean): void {
    const running = this.ports.isEnabled() ? this.running() : [];
    const whole = running.filter((one) => one.isWhole && !this.abandoned.has(one));
    // After giving up, the sole writer ignores the stored marks, because it may not have cleared
    // them yet.
    if (this.isWhole || !(isSole && this.isSole)) this.isWhole = whole.length > 0;
    this.isSole = isSole;
    const needsRepair = !this.isWhole && running.length > 0;
    if (needsRepair || !this.waiting.isEmpty) this.ports.requestSoleWriter();
    if (needsRepair && isSole) this.repair.advance(rangeOf(running));
    else this.repair.cancel();
    this.searching = this.isWhole ? whole : this.repair.origin === null ? [] : running;
    if (!isSole || this.searching.length === 0) this.stopWaiting();
  }

  /** Call it when cursors have been reloaded, because another writer may have moved them. */
  reset(): void {
    this.abandoned.clear();
    this.repair.cancel();
    this.discardWaiting();
  }

  /** See `BatchReadLimits.defers`. */
  readonly defers = (entries: readonly AppliedEntry[], at: number): boolean => {
    const { partition, index } = entries[at] as AppliedEntry;
    if (this.searching.length === 0 || index <= this.startOf(partition)) return false;
    this.ports.requestSoleWriter();
    if (this.isSole) {
      this.waiting.add(partition, entries.slice(at));
      this.ports.reread(partition);
    }
    return true;
  };

  /** Returns how far the waiting entries of each partition may be added to the batch. */
  findCut(): Positions {
    const requirements = requirementsOf(this.waiting.linked(), this.repair.origin);
    return findGreatestCut(requirements, this.waiting.positions('last'), (one) =>
      this.startOf(one),
    );
  }

  /**
   * Call it after the entries up to `cut` have been added to `batch`. If the remaining entries have
   * waited too long, requests a hold or gives up.
   */
  finishCut(batch: ProjectionBatch, cut: Positions, isAwaited: boolean): void {
    const { waiting, timer } = this;
    for (const [partition, index] of cut) {
      const wasClosed = waiting.isClosed(partition);
      waiting.discardThrough(partition, index);
      if (wasClosed && waiting.end(partition) === null) this.ports.reread(partition);
    }
    // While a lagging projection catches up, later entries cannot be read, so that time does not
    // count as waiting for a cut.
    const { highest } = rangeOf(this.searching);
    if (batch.cursors().some(({ partition, index }) => index < highest(partition))) timer.restart();
    const longest = timer.update(waiting.positions('first'));
    if (longest !== null && longest.ms >= waitMsMax) {
      this.giveUp(
        `a transaction in partition ${longest.partition} has waited ${waitMsMax} ms for other partitions`,
      );
    } else if (waiting.bytes > waitingBytesMax) {
      this.giveUp(
        `more than ${waitingBytesMax} bytes of log entries are waiting for other partitions`,
      );
    } else this.holds.update(waiting, longest?.ms ?? 0, isAwaited);
  }

  /** Stops waiting for cuts for the lagging projections, or for all if none lags. */
  giveUp(cause: string): void {
    if (!this.isSole || this.searching.length === 0) return;
    const { highest } = rangeOf(this.searching);
    const lagging = this.searching.filter(({ cursors }) =>
      [...cursors.values()].some(({ partition, index }) => index < highest(partition)),
    );
    const isPartial = lagging.length > 0 && lagging.length < this.searching.length;
    if (this.isWhole) {
      const subject = isPartial
        ? `the tables of ${lagging.map(({ name }) => name).join(', ')}`
        : 'the tables';
      this.ports.onGivingUp(`${subject} may show parts of transactions: ${cause}`);
    }
    for (const version of lagging) this.abandoned.add(version);
    this.isWhole &&= isPartial;
    this.searching = [];
    this.repair.cancel();
    this.stopWaiting();
  }

  /** Determines which projections a finished batch leaves whole. */
  seal(batch: ProjectionBatch): void {
    const { ports, repair } = this;
    const isEnabled = ports.isEnabled();
    if (isEnabled && batch.linked.length > 0) ports.requestSoleWriter();
    const { origin } = repair;
    const requirements = isEnabled ? requirementsOf(batch.linked, origin) : [];
    const linking = this.isSole || !isEnabled ? null : findLinkingProjections(batch);
    for (const version of ports.versions()) {
      // Only the sole writer knows the current cursors of all partitions.
      const isMet = linking
        ? !linking.has(version.name)
        : meetsRequirements(batch, version, requirements);
      // During a repair, some requirements are left out, so meeting the others proves nothing yet.
      const isKept = isEnabled && isMet && (origin === null || batch.linked.length === 0);
      if (!batch.isEmpty) batch.wholeness.set(version.name, isKept ? 'kept' : 'lost');
      if (!isMet && origin !== null) repair.cancel();
    }
    if (repair.isComplete(rangeOf(this.searching))) this.markWhole(batch);
  }

  private markWhole(batch: ProjectionBatch): void {
    for (const version of this.searching) {
      for (const cursor of version.cursors.values()) batch.touch(cursor);
      batch.wholeness.set(version.name, 'restored');
    }
    this.abandoned.clear();
    this.isWhole = true;
    this.repair.cancel();
  }

  /** Returns the index up to which a partition's entries need not wait. */
  private startOf(partition: PartitionId): number {
    return Math.max(
      rangeOf(this.searching).lowest(partition),
      this.repair.origin?.get(partition) ?? 0,
    );
  }

  private running(): readonly ProjectionVersion[] {
    return this.ports.versions().filter(({ fault }) => fault === null);
  }

  private stopWaiting(): void {
    this.discardWaiting();
    this.timer.restart();
    this.holds.release();
  }

  private discardWaiting(): void {
    for (const [partition, last] of this.waiting.positions('last')) {
      this.waiting.discardThrough(partition, last);
      this.ports.reread(partition);
    }
  }
}

/** Returns the names of the projections that have passed a linked entry in a batch. */
function findLinkingProjections(batch: ProjectionBatch): ReadonlySet<string> {
  const linking = batch
    .cursors()
    .filter((cursor) =>
      batch.linked.some(
        ({ partition, index }) => partition === cursor.partition && batch.hasPassed(cursor, index),
      ),
    );
  return new Set(linking.map(({ projection }) => projection));
}

function rangeOf(versions: readonly ProjectionVersion[]): CursorRange {
  const indexes = (partition: PartitionId): number[] =>
    versions.map(({ cursors }) => cursors.get(partition)?.index ?? 0);
  return {
    lowest: (partition) => Math.min(...indexes(partition)),
    highest: (partition) => Math.max(...indexes(partition)),
  };
}
