import type { PartitionMap } from '@metad/contract';
import { formatIsoTime, type RecordChange, type StoredRecord } from '@metad/eventsourcing';
import type { LogTime, PartitionId } from '@metad/foundation';
import { ActiveKinds, diffAppliedKinds, type KindRegistry } from '@metad/kinds/rules';
import type { DiskIdsByNode } from '@metad/raft';
import {
  encodeJsonLogEntry,
  encodeKindsEntries,
  lockKeyOfRecord,
  PartitionStateMachine,
  recordsPerPartitionMax,
  type LogEntryHeaderFields,
  type TranscribedEntryPayload,
  type TranscriptBase,
  type TranscriptEnd,
} from '@metad/state-machine';
import type { LogAndSnapshotStores } from '../../read/stores.js';
import { ARCHIVE_FILE_BYTES_MAX } from '../archive-appender.js';
import { RestoreRefused } from '../restore-time.js';
import { RestoredLog } from '../restored-log.js';
import type { FormerEntry } from './former-history.js';

/** The size of the entries that all new logs together keep in memory. */
const unwrittenBytesMax = 128 * 1024 * 1024;
/** A node that replays the transcript serves no request while it applies one entry. */
const indexedRecordsPerEntry = 1_000;

export interface NewLayout {
  readonly map: PartitionMap;
  readonly stores: LogAndSnapshotStores;
  readonly disks: DiskIdsByNode;
  /** The header of the restore's own entries. */
  readonly stamp: LogEntryHeaderFields;
}

export type UserLog = RestoredLog<PartitionStateMachine>;
type Address = Pick<StoredRecord, 'kind' | 'namespace' | 'key'>;

/** Writes and applies the transcripts of all new partitions. Call the methods in their order here. */
export class TranscriptWriter {
  readonly logs: readonly UserLog[];
  /** The final kinds, by which all changes are routed. */
  readonly registry: KindRegistry;
  /** The index before the first of the restore's own changes, for each log that has one. */
  readonly historyEnds = new Map<PartitionId, number>();
  private lastChanges: readonly RecordChange[] = [];

  constructor(
    private readonly layout: NewLayout,
    private readonly base: TranscriptBase,
    builtIn: KindRegistry,
  ) {
    const { horizon, term, kinds } = base;
    this.registry = ActiveKinds.only(builtIn).following(kinds).registry;
    this.logs = layout.map.partitions().map((partition) => {
      const machine = new PartitionStateMachine({
        partition,
        registry: builtIn,
        sink: ({ changes }) => void (this.lastChanges = changes),
      });
      if (horizon.index > 0) machine.beginTranscriptAt(base);
      return new RestoredLog(partition, machine, { index: horizon.index, term });
    });
  }

  addBaseRecord(record: StoredRecord): void {
    const { partition, machine } = this.logOf(record);
    if (machine.records.sizeOf(record.kind, record.namespace, record.key) > 0)
      throw this.createOverlapError(record);
    if (machine.records.size >= recordsPerPartitionMax) throw partitionFull(partition);
    machine.addBaseRecord(record);
  }

  /** `time` must not follow any change, because a trim stops at the first entry that is too recent. */
  async begin(time: LogTime): Promise<void> {
    const { horizon, kinds } = this.base;
    const { stamp, disks, stores } = this.layout;
    for (const log of this.logs) {
      if (horizon.index > 0) await log.writeBase(disks, stores);
      if (log.machine.kinds.generation === kinds.generation) continue;
      const diff = diffAppliedKinds(log.machine.kinds, kinds);
      for (const entry of encodeKindsEntries({ ...stamp, time }, diff, null)) log.append(entry);
    }
  }

  async addChanges({ time, isOfRestore, cause, changes: all }: FormerEntry): Promise<void> {
    for (const [log, own] of this.route(all, ({ change }) => change)) {
      if (isOfRestore && !this.historyEnds.has(log.partition))
        this.historyEnds.set(log.partition, log.next.index - 1);
      const changes = own.map(({ change }) => change);
      await this.append(log, { step: 'changes', cause, changes }, time);
      const overlap = this.lastChanges.find(
        ({ before }, at) => (before?.version ?? null) !== own[at]?.replaces,
      );
      if (overlap !== undefined) throw this.createOverlapError(overlap);
    }
  }

  async addClaimsAndLeases(all: readonly StoredRecord[]): Promise<void> {
    for (const [log, records] of this.route(all, (record) => record))
      await this.append(log, { step: 'records', records });
  }

  async end(end: TranscriptEnd): Promise<void> {
    const records = indexedRecordsPerEntry;
    for (const log of this.logs) {
      for (let left = log.machine.records.size; left > records; left -= records)
        await this.append(log, { step: 'index', records });
      await this.append(log, { step: 'end', ...end });
    }
  }

  private async append(
    log: UserLog,
    payload: TranscribedEntryPayload,
    time = this.layout.stamp.time,
  ): Promise<void> {
    const { stamp, stores } = this.layout;
    log.append(encodeJsonLogEntry('transcribed', { ...stamp, time }, payload));
    if (log.machine.records.size > recordsPerPartitionMax) throw partitionFull(log.partition);
    const bytesMax = Math.min(ARCHIVE_FILE_BYTES_MAX, unwrittenBytesMax / this.logs.length);
    if (log.appender.isFull(bytesMax)) await log.appender.flush(stores.archive);
  }

  private route<Item>(
    items: readonly Item[],
    addressOf: (item: Item) => Address,
  ): Map<UserLog, Item[]> {
    const groups = new Map<UserLog, Item[]>();
    for (const item of items) {
      const log = this.logOf(addressOf(item));
      const group = groups.get(log);
      if (group === undefined) groups.set(log, [item]);
      else group.push(item);
    }
    return groups;
  }

  /** A claim is routed by its id, and so is a past record whose kind or form of id is gone. */
  private logOf({ kind, namespace, key }: Address): UserLog {
    const routingKey = lockKeyOfRecord(this.registry, kind, namespace, key) ?? key;
    return this.logs[this.layout.map.partitionOf(routingKey, true, namespace) - 1] as UserLog;
  }

  /** An id is in two partitions at once if its kind was created again between their horizons. */
  private createOverlapError({ kind, namespace, key }: Address): RestoreRefused {
    const time = formatIsoTime(this.base.horizon.at + 1);
    return new RestoreRefused(
      `two partitions have an overlapping history of ${kind} ${key} in the namespace ${namespace}: ` +
        `give them the same horizon with metactl retention trim --before ${time}, and make a new backup`,
    );
  }
}

const partitionFull = (partition: PartitionId): RestoreRefused =>
  new RestoreRefused(
    `partition ${partition} would have more than ${recordsPerPartitionMax} records: spread a namespace, or use more partitions`,
  );
