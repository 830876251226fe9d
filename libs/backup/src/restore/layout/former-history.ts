import {
  commandIdOf,
  type AppliedEntry,
  type ErasureScope,
  type StoredRecord,
} from '@metad/eventsourcing';
import {
  asLogIndex,
  asRaftTerm,
  parseJson,
  type LogTime,
  type PartitionId,
} from '@metad/foundation';
import { CLAIM_KIND, type KindRegistry } from '@metad/kinds/rules';
import { replayLog, type LogEntryArchive } from '@metad/raft';
import {
  PartitionStateMachine,
  transcribeChange,
  type TranscribedCommand,
  type PartitionProgress,
  type TranscribedChange,
} from '@metad/state-machine';
import { BackupFault } from '../../manifest.js';
import type { LogAndSnapshotStores } from '../../read/stores.js';
import { ARCHIVE_FILE_BYTES_MAX, ArchiveAppender } from '../archive-appender.js';
import { splitBySize } from '../split-by-size.js';

/** The length of the JSON text of the changes or records that share a `transcribed` entry. */
const entryLengthMax = 128 * 1024;

/** A restored partition of the former layout, with all transactions resolved. */
export interface FormerPartition extends PartitionProgress {
  readonly partition: PartitionId;
  /** The last entry that was taken from the backup. The restore has written the later ones. */
  readonly lastIndex: number;
}

interface FormerChange {
  readonly change: TranscribedChange;
  /** The version that the change replaced, or null if it created the record. */
  readonly replaces: number | null;
}

/** The changes of a former log entry, or some of them if the entry is large. */
export interface FormerEntry {
  readonly index: number;
  readonly time: LogTime;
  /** The generation of the partition's kinds. */
  readonly generation: number;
  /** True if the restore has written the entry. */
  readonly isOfRestore: boolean;
  readonly cause: TranscribedCommand;
  readonly changes: readonly FormerChange[];
}

interface ReplayedPartition {
  /** The records at the horizon. They can be read once. */
  readonly base: Iterable<StoredRecord>;
  readonly records: PartitionStateMachine['records'];
}

/**
 * The history that a former partition has after its horizon. `replay` writes it to a scratch archive,
 * so that only the erasures stay in memory.
 *
 * Whatever a later erasure covers is omitted. The `erase` entries cannot be copied instead: the erasure
 * of a namespace is one entry per partition, and a new record can appear between two of them.
 */
export class FormerHistory {
  earliestTime = Infinity;
  /** No later entry of the backup has a change or an erasure. */
  changeIndex: number;
  /** The index of the last erasure of each scope. */
  private readonly erasures = new Map<string, number>();
  private readonly appender: ArchiveAppender;
  private entryCount = 0;

  constructor(
    readonly former: FormerPartition,
    private readonly registry: KindRegistry,
    private readonly scratch: LogEntryArchive,
  ) {
    this.changeIndex = former.horizon.index;
    const first = { index: asLogIndex(1), term: asRaftTerm(1) };
    this.appender = new ArchiveAppender(former.partition, first);
  }

  async replay(
    { archive, snapshots }: LogAndSnapshotStores,
    onProgress: (entries: number) => void,
  ): Promise<ReplayedPartition> {
    const { partition, horizon, index, digest } = this.former;
    const machine: PartitionStateMachine = new PartitionStateMachine({
      partition,
      registry: this.registry,
      isReplay: true,
      sink: (entry) => {
        if (entry.index > horizon.index) this.add(entry, machine.kinds.generation);
      },
    });
    const meta = snapshots.newestUpTo(partition, horizon.index)?.meta ?? null;
    const read = archive.read.bind(archive, partition);
    await replayLog(machine, {
      snapshot: meta && { meta, chunks: snapshots.read(partition, meta.index) },
      read,
      through: horizon.index,
    });
    const base = machine.markedRecords(null);
    const afterEntry = (): Promise<void> | undefined => this.flushIfFull();
    await replayLog(machine, { read, through: index, afterEntry, afterBatch: onProgress });
    if (machine.digest() !== digest)
      throw new BackupFault(
        `partition ${partition}: the log and the snapshot give different records`,
      );

    this.entryCount = this.appender.next.index - 1;
    for (const records of splitByLength(claimsAndLeasesOf(machine))) {
      this.write(records);
      await this.flushIfFull();
    }
    await this.appender.flush(this.scratch);
    return { base: this.withoutErased(base), records: machine.records };
  }

  async *entries(): AsyncGenerator<FormerEntry> {
    for await (const entry of this.read<FormerEntry>(1, this.entryCount)) {
      const changes = entry.changes.filter(({ change }) => !this.isErased(change, entry.index));
      yield { ...entry, changes };
    }
  }

  /** Yields the final state of the claims and of the records that have a lease. */
  claimsAndLeases(): AsyncGenerator<StoredRecord[]> {
    return this.read(this.entryCount + 1, this.appender.next.index - 1);
  }

  private add(entry: AppliedEntry, generation: number): void {
    const { index, time, command, actor, provedBy, reason, erased } = entry;
    if (erased !== undefined) this.erasures.set(nameOf(erased), index);
    const isOfRestore = index > this.former.lastIndex;
    if (!isOfRestore && (erased !== undefined || entry.changes.length > 0))
      this.changeIndex = index;
    for (const [commandId, all] of this.changesByCommand(entry)) {
      const cause = { commandId, command, actor, provedBy, reason };
      for (const changes of all.length === 1 ? [all] : splitByLength(all)) {
        this.write({ index, time, generation, isOfRestore, cause, changes });
        this.earliestTime = Math.min(this.earliestTime, time);
      }
    }
  }

  /** A `transcribed` entry has one command id, but the rewrites in a shared entry have one each. */
  private changesByCommand(entry: AppliedEntry): Map<string | null, FormerChange[]> {
    const commands = new Map<string | null, FormerChange[]>();
    for (const change of entry.changes) {
      const commandId = commandIdOf(change, entry);
      const changes = commands.get(commandId) ?? [];
      const replaces = change.before?.version ?? null;
      changes.push({ change: transcribeChange(change, this.registry), replaces });
      commands.set(commandId, changes);
    }
    return commands;
  }

  private *withoutErased(base: Iterable<StoredRecord>): Generator<StoredRecord> {
    for (const record of base) if (!this.isErased(record, 0)) yield record;
  }

  private isErased(record: Required<ErasureScope>, index: number): boolean {
    if (this.erasures.size === 0) return false;
    const scopes = [record, { namespace: record.namespace }];
    return scopes.some((scope) => (this.erasures.get(nameOf(scope)) ?? 0) > index);
  }

  private write(item: FormerEntry | StoredRecord[]): void {
    this.appender.append(Buffer.from(JSON.stringify(item)));
  }

  private flushIfFull(): Promise<void> | undefined {
    const { appender, scratch } = this;
    return appender.isFull(ARCHIVE_FILE_BYTES_MAX) ? appender.flush(scratch) : undefined;
  }

  private async *read<Item>(first: number, last: number): AsyncGenerator<Item> {
    if (first > last) return;
    const decoder = new TextDecoder();
    for await (const run of this.scratch.read(this.former.partition, asLogIndex(first))) {
      for (const { index, data } of run) {
        yield parseJson(decoder.decode(data)) as Item;
        if (index === last) return;
      }
    }
  }
}

const nameOf = ({ namespace, kind = '', key = '' }: ErasureScope): string =>
  `${namespace} ${kind} ${key}`;

const splitByLength = <Item>(items: Iterable<Item>): Iterable<Item[]> =>
  splitBySize(items, entryLengthMax, (item) => JSON.stringify(item).length);

function* claimsAndLeasesOf({ records }: PartitionStateMachine): Generator<StoredRecord> {
  yield* records.records(CLAIM_KIND.kind);
  if (!records.leases.hasLeases) return;
  for (const record of records.records()) if (record.lease ?? record.ownership?.lease) yield record;
}
