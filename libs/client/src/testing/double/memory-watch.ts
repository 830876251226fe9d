import {
  formatLogPosition,
  formatMultiPartitionPosition,
  validateStartPosition,
} from '@metad/contract';
import {
  commandIdOf,
  formatIsoTime,
  type AppliedEntry,
  type RecordChange,
  type StoredRecord,
} from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import {
  changeLeavesFilter,
  ChangeSelector,
  defaultsHashOf,
  describeDefaults,
  erasureMatchesFilter,
  partitionsForFilter,
  recordMatchesFilter,
  type ErasedHistory,
  type WatchFilter,
} from '@metad/kinds/queries';
import { presentEventRecord, withFieldDefaults } from '@metad/kinds/rules';
import { ErasureIndexes, toApiRecordBody, type PartitionStateMachine } from '@metad/state-machine';
import type { MemoryPartitions } from './memory-partitions.js';

/**
 * A server-side watch of the in-memory test cluster. It sends the record changes that match a
 * filter to a NATS inbox. Each message includes the log position of the previous matching change,
 * so that the client can detect gaps.
 */
export class MemoryWatch {
  readonly previous = new Map<PartitionId, number>();
  /** The hash of the kind's defaults when the watch was opened. Null without `watchDefaults`. */
  defaultsHash: string | null = null;
  /** True once the watch has been reset. */
  hasEnded = false;
  private isProgressDue = false;
  /** The number of messages sent, by which the client detects a lost one. */
  private messages = 0;
  private readonly selector: ChangeSelector;

  constructor(
    private readonly partitions: MemoryPartitions,
    readonly filter: WatchFilter,
    private readonly deliver: (message: object) => void,
  ) {
    this.selector = new ChangeSelector(filter);
    for (const partition of partitionsForFilter(filter, partitions)) {
      this.previous.set(partition, partitions.machine(partition).appliedIndex());
    }
  }

  /** Returns the watch's log position, covering every partition that can hold matching records. */
  position(): string {
    return formatMultiPartitionPosition(this.partitions.incarnation, this.previous);
  }

  snapshot(): void {
    const { partitions: state } = this;
    for (const [partition, index] of this.previous) {
      const machine = state.machine(partition);
      const position = formatLogPosition(state.incarnation, partition, index);
      for (const record of this.matchingRecords(machine)) {
        const body = toApiRecordBody(withFieldDefaults(record, machine.kinds.registry));
        this.send({ event: 'snapshot', record: body, position });
      }
    }
    const { messages, filter } = this;
    const defaults = filter.listedKinds
      ? describeDefaults(filter.listedKinds, state.now)
      : undefined;
    this.send({ event: 'snapshot-end', position: this.position(), messages, defaults });
  }

  /** Sends the records at each partition's horizon, and moves the watch's position there. */
  base(): void {
    const { partitions: state } = this;
    const horizons: object[] = [];
    for (const partition of this.previous.keys()) {
      const replay = state.replayToHorizon(partition);
      const index = replay.appliedIndex();
      this.previous.set(partition, index);
      if (index === 0) continue;
      const position = formatLogPosition(state.incarnation, partition, index);
      const horizon = formatIsoTime(replay.logTime());
      horizons.push({ position, time: horizon });
      const erased = new ErasureIndexes().addEntries(state.after(partition, index));
      for (const stored of replay.records.records(this.filter.kind, this.filter.namespace)) {
        if (!this.selector.selectsBaseRecord(stored, index, erased)) continue;
        const { record, computed } = presentEventRecord(stored, state.now.registry);
        const fields = { position, horizon, ...(computed && { computed: { record: computed } }) };
        this.send({ event: 'snapshot', record: toApiRecordBody(record), ...fields });
      }
    }
    const { messages } = this;
    this.send({ event: 'snapshot-end', position: this.position(), messages, horizons });
  }

  /** Moves the watch's position back to `indexes`. Throws INVALID_ARGUMENT if they omit too much. */
  rewind(indexes: ReadonlyMap<PartitionId, number>): void {
    validateStartPosition({ indexes }, [...this.previous.keys()], 'from');
    for (const [partition, now] of this.previous)
      this.previous.set(partition, indexes.get(partition) ?? now);
  }

  /** Sends the entries after the watch's position, or a reset if a trim has removed one of their events. */
  replay(): void {
    const { partitions: state } = this;
    for (const [partition, from] of this.previous) {
      const { index, at } = state.machine(partition).horizon();
      const isLost = (entry: AppliedEntry): boolean =>
        entry.index <= index && entry.changes.length > 0;
      if (!state.after(partition, from).some(isLost)) continue;
      const horizon = { index, at: formatIsoTime(at) };
      return this.reset('POSITION_COMPACTED', { partition, horizon });
    }
    for (const [partition, from] of this.previous) {
      const entries = state.after(partition, from);
      const erasedLater = new ErasureIndexes().addEntries(entries);
      for (const entry of entries) this.sendEntry(entry, erasedLater);
    }
  }

  sendEntry(entry: AppliedEntry, erasedLater: ErasedHistory = new ErasureIndexes()): void {
    const { partition, index, time, erased } = entry;
    if (this.filter.omittedPartitions.includes(partition)) return;
    const previous = this.previous.get(partition);
    if (!erased || previous === undefined || !erasureMatchesFilter(this.filter, erased))
      return this.sendChanges(entry, this.selector.select(entry, erasedLater));
    const { incarnation } = this.partitions;
    this.previous.set(partition, index);
    this.send({
      event: 'erasure',
      namespace: erased.namespace,
      kind: erased.kind ?? null,
      id: erased.key ?? null,
      position: formatLogPosition(incarnation, partition, index),
      previous: formatLogPosition(incarnation, partition, previous),
      time: formatIsoTime(time),
    });
  }

  private *matchingRecords({ records }: PartitionStateMachine): Generator<StoredRecord> {
    const { filter } = this;
    for (const record of records.records(filter.kind, filter.namespace)) {
      if ((filter.id ?? record.key) === record.key && recordMatchesFilter(filter, record))
        yield record;
    }
  }

  private sendChanges(entry: AppliedEntry, passing: readonly RecordChange[]): void {
    const { partition, index, time } = entry;
    const { incarnation } = this.partitions;
    if (passing.length === 0 && this.previous.has(partition)) this.scheduleProgress();
    for (const [at, change] of passing.entries()) {
      const { type, data, kind, namespace, key } = change;
      const { registry } = this.partitions.machine(partition).kinds;
      const [before, after] = [change.before, change.after].map(
        (record) =>
          record &&
          (change.isErased
            ? { record, computed: undefined }
            : presentEventRecord(record, registry)),
      );
      const computed = { record: after?.computed, before: before?.computed };
      const previous = this.previous.get(partition) ?? 0;
      this.previous.set(partition, index);
      this.send({
        event: 'change',
        kind,
        namespace,
        id: key,
        type,
        data,
        ...(before && { before: toApiRecordBody(before.record) }),
        record: after && toApiRecordBody(after.record),
        ...((computed.record ?? computed.before) && { computed }),
        position: formatLogPosition(incarnation, partition, index),
        time: formatIsoTime(time),
        ...describeSender(change, entry),
        ...change.origin,
        previous: formatLogPosition(incarnation, partition, previous),
        ...(at > 0 && { ordinal: at }),
        ...(at < passing.length - 1 && { more: true }),
        ...(changeLeavesFilter(this.filter, change) && { left: true }),
      });
    }
  }

  /**
   * Sends a progress message, which advances the consumer's position past entries without a
   * matching change. A node sends one every few seconds, but this clock advances only when a test
   * advances it. Only watches without `filter.kind` need the message, because subscriptions use them and
   * compare their position with the end of the log.
   */
  private scheduleProgress(): void {
    if (this.isProgressDue || this.filter.kind !== null) return;
    this.isProgressDue = true;
    void Promise.resolve().then(() => {
      this.isProgressDue = false;
      this.sendProgress();
    });
  }

  sendProgress(purpose?: { confirmed: string } | { report: true }): void {
    for (const partition of this.previous.keys())
      this.previous.set(partition, this.partitions.machine(partition).appliedIndex());
    this.send({
      event: 'progress',
      position: this.position(),
      messages: this.messages,
      ...this.partitions.describeStaleness(this.previous.keys()),
      ...purpose,
    });
  }

  resetAfterKindChange(): void {
    if (this.filter.findRejection()?.hasLostField) return this.reset('FILTER_INVALID');
    if (this.defaultsHash === null) return;
    if (defaultsHashOf(this.filter.kind, this.partitions.now.registry) !== this.defaultsHash)
      this.reset('DEFAULTS_CHANGED');
  }

  /** Sends the watch's last message. The consumer closes the watch when it receives that message. */
  reset(reason: string, details?: object): void {
    this.send({ event: 'reset', reason, available: null, ...details });
    this.hasEnded = true;
  }

  private send(message: object): void {
    if (this.hasEnded) return;
    this.messages += 1;
    this.deliver(message);
  }
}

function describeSender(change: RecordChange, entry: AppliedEntry): object {
  if (change.isErased) return { commandId: null, actor: null, erased: true };
  const { actor, provedBy, reason } = entry;
  return {
    commandId: commandIdOf(change, entry),
    actor,
    ...(provedBy !== null && { provedBy }),
    ...(reason !== null && { reason }),
  };
}
