import type { KindDefaults } from '@metad/contract';
import type { AppliedEntry, ErasureScope, RecordChange, StoredRecord } from '@metad/eventsourcing';
import { asLogIndex, asPartitionId, type LogIndex, type PartitionId } from '@metad/foundation';
import { recordMatchesFilter, type WatchFilter } from '@metad/kinds/queries';
import {
  hashErasureScope,
  type RememberedErasures,
  type UnparsedRecord,
} from '@metad/state-machine';
import {
  PositionCompacted,
  type AppliedLogEntrySource,
  type LogReader,
  type RecordScope,
  type WatchPartitionStatusSource,
  type WatchRecordSource,
  type WatchedLog,
} from '@metad/reads';
import { Replayer } from '../../events/replayer.js';
import type { LogReplayDependencies } from '../../events/replay-ports.js';

const PLAIN = { kind: 'command', data: new Uint8Array(), change: null } as const;

/** A test's description of a change to one record, from which a log entry is built. */
interface TestChange {
  readonly type?: string;
  /** The reason of the entry's command. Only that of an entry's first change is used. */
  readonly reason?: string;
  readonly kind?: string;
  readonly namespace?: string;
  readonly key: string;
  /** The record's new value, or null to remove the record. */
  readonly value: Readonly<Record<string, unknown>> | null;
}

/** An in-memory fake of a node's partitions, records and applied entries, for watch tests. */
export class FakeWatchLog
  implements
    Omit<AppliedLogEntrySource, 'checkHorizon'>,
    WatchedLog,
    WatchPartitionStatusSource,
    WatchRecordSource
{
  private readonly logs = new Map<PartitionId, AppliedEntry[]>();
  private readonly stored = new Map<string, StoredRecord & { partition: PartitionId }>();
  private readonly advanced = new Set<(partition: PartitionId) => void>();
  private readonly witnesses = new Set<(entry: AppliedEntry) => void>();
  private readonly changed: (() => void)[] = [];
  private readonly compacted = new Map<PartitionId, number>();
  private readonly replayed = new Map<PartitionId, number>();
  private readonly kept = new Map<LogReader, Map<PartitionId, LogIndex>>();
  private readonly replayer = new Replayer(
    this.replayPorts(),
    (id, at) => !this.isReplayed(id, at),
  );
  /** Number of replays of old log entries that this fake log has started. */
  replays = 0;
  history = 'aa';
  /** The `staleMs` of each stale partition. */
  readonly stale = new Map<number, number>();
  /** Number of reads served. Tests use it to detect catch-up reads. */
  reads = 0;

  constructor(count: number) {
    for (let id = 1; id <= count; id += 1) this.logs.set(asPartitionId(id), []);
  }

  /** Appends one entry with the given changes, or a no-op if there are none. Returns its index. */
  append(partition: number, ...happenings: readonly TestChange[]): number {
    const id = asPartitionId(partition);
    const log = this.logs.get(id) as AppliedEntry[];
    const index = asLogIndex(log.length + 1);
    const changes = happenings.map((happening) => this.apply(id, index, happening));
    const entry: AppliedEntry = {
      partition: id,
      index,
      term: 1 as AppliedEntry['term'],
      time: (1_700_000_000_000 + index) as AppliedEntry['time'],
      commandId: `command-${partition}-${index}`,
      command: 'Do',
      actor: 'tester',
      provedBy: null,
      reason: happenings[0]?.reason ?? null,
      changes,
      prolonged: [],
      rejected: null,
    };
    log.push(entry);
    for (const witness of this.witnesses) witness(entry);
    for (const listener of this.advanced) listener(id);
    return index;
  }

  /** Appends the erasure of a record or a namespace. */
  erase(partition: number, erased: ErasureScope): void {
    const index = this.append(partition);
    Object.assign(this.logs.get(asPartitionId(partition))?.[index - 1] ?? {}, { erased });
  }

  /** A partition of this log remembers only its last two erasures. */
  rememberedErasures(partition: PartitionId): RememberedErasures {
    const all = (this.logs.get(partition) ?? []).flatMap(({ erased, index }) =>
      erased ? { hash: hashErasureScope(erased), index } : [],
    );
    return { items: all.slice(-2), forgottenThrough: all.at(-3)?.index ?? 0 };
  }

  addPartition(partition: number): void {
    this.logs.set(asPartitionId(partition), []);
    for (const listener of this.changed) listener();
  }

  replaceHistory(incarnation: string): void {
    this.history = incarnation;
    for (const id of this.logs.keys()) this.logs.set(id, []);
    for (const listener of this.changed) listener();
  }

  /** Simulates the compaction of all entries up to `index`. */
  compact(partition: number, index: number): void {
    this.compacted.set(asPartitionId(partition), index);
  }

  head(partition: PartitionId): LogIndex {
    return asLogIndex(this.logs.get(partition)?.length ?? 0);
  }

  async read(partition: PartitionId, after: LogIndex, entriesMax: number, reader?: LogReader) {
    this.reads += 1;
    await Promise.resolve();
    if (after < (this.compacted.get(partition) ?? 0)) throw new PositionCompacted(partition, after);
    if (this.isReplayed(partition, after)) {
      return this.replayer.read(partition, after, entriesMax, reader);
    }
    return (this.logs.get(partition) ?? []).slice(after, after + entriesMax);
  }

  /**
   * Simulates that the log entries up to `index` are no longer in memory, so that reading them
   * requires a log replay.
   */
  replayUpTo(partition: number, index: number): void {
    this.replayed.set(asPartitionId(partition), index);
  }

  lowestCursor(partition: PartitionId): Promise<LogIndex> {
    return Promise.resolve(asLogIndex(this.compacted.get(partition) ?? 0));
  }

  isReplayed(partition: PartitionId, after: LogIndex): boolean {
    return after < (this.replayed.get(partition) ?? 0);
  }

  isLocal(): boolean {
    return true;
  }

  async refresh(): Promise<void> {}

  async refreshFreshness(): Promise<void> {}

  staleMs(partition: PartitionId): number | null {
    return this.stale.get(partition) ?? null;
  }

  follow(): void {}

  unreachableFor(): readonly PartitionId[] {
    return [];
  }

  keepAfter(partition: PartitionId, index: LogIndex, reader: LogReader): void {
    const indexes = this.kept.get(reader) ?? new Map<PartitionId, LogIndex>();
    this.kept.set(reader, indexes.set(partition, index));
  }

  release(reader: LogReader, partition?: PartitionId): void {
    if (partition === undefined) this.kept.delete(reader);
    else this.kept.get(reader)?.delete(partition);
  }

  /** Returns, by partition, the index after which a reader has asked to keep the entries. */
  keptFor(reader: LogReader): Record<number, number> {
    return Object.fromEntries(this.kept.get(reader) ?? []);
  }

  onAdvance(listener: (partition: PartitionId) => void): () => void {
    this.advanced.add(listener);
    return () => void this.advanced.delete(listener);
  }

  onApplied(listener: (entry: AppliedEntry) => void): () => void {
    this.witnesses.add(listener);
    return () => void this.witnesses.delete(listener);
  }

  incarnation(): string {
    return this.history;
  }

  partitions(): readonly PartitionId[] {
    return [...this.logs.keys()];
  }

  /** Maps every key to partition 1, regardless of where the test wrote it. */
  partitionsOf(keys: readonly string[] | null): PartitionId[] | null {
    return keys && [asPartitionId(1)];
  }

  describeDefaults(): KindDefaults {
    return { generation: 0, hashes: {} };
  }

  kindsGeneration(): number {
    return 0;
  }

  onChange(listener: () => void): void {
    this.changed.push(listener);
    listener();
  }

  async currentRecords(
    partition: PartitionId,
    namespace: string | null,
    kind: RecordScope['kind'],
  ): ReturnType<WatchedLog['currentRecords']> {
    const records = [...this.stored.values()].filter(
      (record) =>
        record.partition === partition &&
        (namespace === null || record.namespace === namespace) &&
        (kind === null || [kind].flat().includes(record.kind)),
    );
    const unparsedRecords = records.map((one) => ({ ...one, value: JSON.stringify(one.value) }));
    // Partitions with even numbers stand for those on other nodes, whose records arrive parsed.
    return {
      index: this.head(partition),
      records,
      ...(partition % 2 === 1 && { unparsedRecords }),
    };
  }

  /** The base is the index up to which `compact` has removed the entries. */
  async atOldestSnapshot(
    partition: PartitionId,
    { namespace }: RecordScope,
  ): ReturnType<WatchedLog['atOldestSnapshot']> {
    const removed = this.logs.get(partition)?.slice(0, this.compacted.get(partition) ?? 0) ?? [];
    const last = removed.at(-1);
    if (last === undefined) return null;
    const changes = removed
      .flatMap((entry) => entry.changes)
      .filter((change) => (namespace ?? change.namespace) === change.namespace);
    const latest = new Map(changes.map(({ kind, key, after }) => [`${kind} ${key}`, after]));
    const records = [...latest.values()].filter((record) => record !== null);
    return { index: last.index, time: last.time, records };
  }

  countRecords(partition: PartitionId): number | null {
    return [...this.stored.values()].filter((record) => record.partition === partition).length;
  }

  bodyText({ kind, namespace, key, version, value }: StoredRecord): string {
    return JSON.stringify({ kind, namespace, id: key, version, data: value });
  }

  matchingBodyText(unparsed: UnparsedRecord, filter: WatchFilter): string | null {
    const record = { ...unparsed, value: JSON.parse(unparsed.value) as StoredRecord['value'] };
    return recordMatchesFilter(filter, record) ? this.bodyText(record) : null;
  }

  encodeEventRecord(record: StoredRecord): { text: string } {
    return { text: this.bodyText(record) };
  }

  private replayPorts(): LogReplayDependencies {
    const entriesOf = (partition: PartitionId) => this.logs.get(partition) ?? [];
    return {
      log: {
        read: async (partition, from) =>
          entriesOf(partition)
            .slice(from - 1, from + 99)
            .map(({ index, term }) => ({ index, term, ...PLAIN })),
      },
      snapshots: { newest: async () => null },
      machine: (partition, onApplied) => {
        this.replays += 1;
        let at = asLogIndex(0);
        return {
          appliedIndex: () => at,
          apply: ({ index }) => {
            at = index;
            onApplied(entriesOf(partition)[index - 1] as AppliedEntry);
            return undefined;
          },
          restore: () => Promise.reject(new Error('there are no snapshots')),
          records: () => [],
          digest: () => '',
        };
      },
      replica: () => null,
      monotonic: () => 0,
    };
  }

  private apply(partition: PartitionId, index: LogIndex, happening: TestChange): RecordChange {
    const { kind = 'resource', namespace = 'prod', key, value } = happening;
    const place = `${kind} ${namespace} ${key}`;
    const before = this.stored.get(place) ?? null;
    const time = 0 as StoredRecord['createdAt'];
    const version = (before?.version ?? 0) + 1;
    const fixed = { createdAt: time, updatedAt: time, ownership: null, lease: null };
    const after = value && { kind, namespace, key, version, value, index, partition, ...fixed };
    if (after === null) this.stored.delete(place);
    else this.stored.set(place, after);
    const type = happening.type ?? (after === null ? 'Removed' : 'Changed');
    return { type, kind, namespace, key, version, data: value ?? {}, before, after };
  }
}
