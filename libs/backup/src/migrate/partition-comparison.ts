import { getPrefixPartitionKey, type PartitionMap } from '@metad/contract';
import { hasSameJsonContent, type AppliedEntry, type StoredRecord } from '@metad/eventsourcing';
import { asLogIndex, asLogTime, asPartitionId, type PartitionId } from '@metad/foundation';
import { partitionKeyOf } from '@metad/kinds';
import type { KindRegistry } from '@metad/kinds/rules';
import type { Entry } from '@metad/raft';
import { FEATURE_LEVELS, PartitionStateMachine } from '@metad/state-machine';
import type { LogAndSnapshotStores } from '../read/stores.js';
import { convertRequest } from './convert.js';
import { MigrationError } from './migration-error.js';
import { toSourceChange, toSourceOutcome, toSourceRecord } from './source-form.js';
import type {
  SourceEntry,
  SourceOutcome,
  SourcePartition,
  SourceReplay,
  SourceState,
} from './source/index.js';

/** Maximum number of characters of each side that an error shows of a difference. */
const shownCharactersMax = 600;

export interface ComparisonOptions {
  /** The archive and the snapshots of the new data directory. */
  readonly written: LogAndSnapshotStores;
  readonly registry: KindRegistry;
  readonly map: PartitionMap;
  readonly onEntries: (count: number) => void;
}

/** What a comparison found to be equal in one partition, and what could not be carried. */
export interface ComparedPartition {
  readonly partition: number;
  readonly records: number;
  readonly changes: number;
  readonly commandIds: number;
  /** False if the partition's log begins at a snapshot, because earlier entries were deleted. */
  readonly isComplete: boolean;
}

/** Compares one partition of the new data directory with a new replay of the source. */
export class PartitionComparison {
  private readonly partition: PartitionId;
  /** The namespace of each command id that the source remembers, oldest first. */
  private readonly namespaces = new Map<string, string>();
  private changes = 0;

  constructor(
    private readonly source: SourcePartition,
    private readonly options: ComparisonOptions,
  ) {
    this.partition = asPartitionId(source.partition);
  }

  /** Throws `MigrationError` at the first difference. */
  async run(): Promise<ComparedPartition> {
    const { partition, snapshotIndex, lastIndex } = this.source;
    const replay = await this.source.replay();
    const digest = await this.compareLog(replay);
    // A node starts from the snapshot that includes the restore marker.
    const machine = await this.loadSnapshot(lastIndex + 1, () => undefined);
    this.check('the digest of the snapshot and that of the log', digest, machine.digest());
    const records = this.compareRecords(replay.state, machine);
    const commandIds = this.compareRememberedCommands(replay.state, machine);
    return {
      partition,
      records,
      changes: this.changes,
      commandIds,
      isComplete: snapshotIndex === 0,
    };
  }

  /** Replays both logs entry by entry, and returns the digest of the new log's final records. */
  private async compareLog({ entries, state }: SourceReplay): Promise<string> {
    const applied: AppliedEntry[] = [];
    const machine = await this.loadSnapshot(this.source.snapshotIndex, (one) => applied.push(one));
    const written = this.writtenEntries();
    try {
      for await (const original of entries) {
        const next = await written.next();
        this.check(`the index of entry ${original.index}`, original.index, next.value?.index);
        machine.apply(next.value as Entry, undefined);
        this.compareEntry(original, applied.pop() as AppliedEntry);
        this.compareRetries(original, machine, state);
        this.options.onEntries(1);
      }
    } finally {
      await written.return(undefined);
    }
    return machine.digest();
  }

  private async *writtenEntries(): AsyncGenerator<Entry, undefined> {
    const first = asLogIndex(this.source.snapshotIndex + 1);
    for await (const run of this.options.written.archive.read(this.partition, first)) yield* run;
  }

  private compareEntry(original: SourceEntry, applied: AppliedEntry): void {
    const { index, changes } = original;
    this.check(`entry ${index}`, causeOf(original), causeOf(applied));
    this.check(
      `the changes of entry ${index}`,
      changes.map(({ before: _before, ...change }) => change),
      applied.changes.map(toSourceChange),
    );
    this.changes += changes.length;
  }

  /** Checks that a retry of each command of an entry is answered with the original result. */
  private compareRetries(
    { commands, time }: SourceEntry,
    machine: PartitionStateMachine,
    { settings }: SourceState,
  ): void {
    const now = { time: asLogTime(time), monotonic: time, level: FEATURE_LEVELS.length };
    for (const executed of commands) {
      const { namespace, command, request, outcome, remembered } = executed;
      if (!remembered) continue;
      const retry = machine.dryRun(namespace, command, convertRequest(executed), now);
      const what = `the answer to a retry of command ${request.commandId}`;
      this.check(what, { duplicate: true }, { duplicate: retry.duplicate });
      this.compareOutcome(what, outcome, toSourceOutcome(retry.outcome));
      const id = request.commandId.toLowerCase();
      this.namespaces.delete(id);
      this.namespaces.set(id, namespace);
    }
    // The source never remembers more ids than its limit plus those of one entry. Older ids are
    // dropped in bulk, because removing the first key of a large Map repeatedly is slow.
    const kept = settings.commandsRememberedMax + commands.length;
    if (this.namespaces.size < 2 * kept) return;
    for (const id of [...this.namespaces.keys()].slice(0, -kept)) this.namespaces.delete(id);
  }

  private compareRecords(state: SourceState, machine: PartitionStateMachine): number {
    let count = 0;
    for (const original of state.records()) {
      const { kind, namespace, key } = original;
      const name = `${kind} ${key} in namespace ${namespace}`;
      const record = machine.records.get(kind, namespace, key);
      this.check(name, original, record && toSourceRecord(record));
      this.check(`the partition of ${name}`, this.partition, record && this.partitionOf(record));
      count += 1;
    }
    this.check('the number of records', count, machine.records.size);
    return count;
  }

  /** Returns the partition to which this version sends the requests for a record. */
  private partitionOf({ kind, namespace, value }: StoredRecord): PartitionId | null {
    const { registry, map } = this.options;
    const definition = registry.kind(kind);
    const key = definition && partitionKeyOf(definition.declaration, namespace, value);
    return key === null ? null : map.ownerOf(getPrefixPartitionKey(key));
  }

  private compareRememberedCommands(state: SourceState, machine: PartitionStateMachine): number {
    const { commandsRememberedMax } = state.settings;
    let count = 0;
    let missing: string | null = null;
    for (const { commandId, outcome } of state.rememberedCommands()) {
      // Release 0.1's snapshots store command ids without a namespace, so a lookup in any
      // namespace finds such an id.
      const found = machine.outcomeOf(this.namespaces.get(commandId) ?? '', commandId);
      if (found === null) {
        missing = commandId;
        continue;
      }
      this.compareOutcome(`the result of command ${commandId}`, outcome, toSourceOutcome(found));
      count += 1;
    }
    // Both releases evict the ids above their limit at the next entry, here the restore marker.
    if (count < commandsRememberedMax) this.check('a remembered command id', missing, null);
    return count;
  }

  /** Both releases keep the events and the record only of their most recent commands. */
  private compareOutcome(what: string, original: SourceOutcome, found: SourceOutcome): void {
    if (original.brief || found.brief) this.check(what, summaryOf(original), summaryOf(found));
    else this.check(what, original, found);
  }

  /** Returns a state machine with the new directory's snapshot at `index`; empty for index 0. */
  private async loadSnapshot(
    index: number,
    sink: (entry: AppliedEntry) => void,
  ): Promise<PartitionStateMachine> {
    const { partition } = this;
    const { registry, written } = this.options;
    const machine = new PartitionStateMachine({ partition, registry, sink });
    const meta = written.snapshots.newestUpTo(partition, asLogIndex(index))?.meta;
    this.check('the index of a snapshot', index, meta?.index ?? 0);
    if (meta) await machine.restore(meta, written.snapshots.read(partition, meta.index));
    return machine;
  }

  private check(what: string, expected: unknown, found: unknown): void {
    if (hasSameJsonContent(expected, found)) return;
    throw new MigrationError(
      `the converted data of partition ${this.partition} differs from the source in ${what}\n` +
        `  expected: ${abbreviate(expected)}\n  found:    ${abbreviate(found)}`,
    );
  }
}

function causeOf(entry: SourceEntry | AppliedEntry): object {
  const { index, term, time, commandId, command, actor, reason, rejected } = entry;
  return { index, term, time, commandId, command, actor, reason, rejected };
}

function summaryOf(outcome: SourceOutcome): object {
  const { index, time } = outcome;
  if (!outcome.accepted) return { index, time, code: outcome.rejection.code };
  return { index, time, changed: outcome.changed, version: outcome.version, fence: outcome.fence };
}

function abbreviate(value: unknown): string {
  const text = JSON.stringify(value ?? null);
  return text.length > shownCharactersMax ? `${text.slice(0, shownCharactersMax)}…` : text;
}
