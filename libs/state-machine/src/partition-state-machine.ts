import {
  invariant,
  type CumulativeLeaderTimeMs,
  type LogIndex,
  type LogTime,
  type PartitionId,
  type Term,
} from '@metad/foundation';
import type { CommandRequest } from '@metad/contract';
import type {
  AppliedEntry,
  RecordChange,
  StoredRecord,
  JsonRecordData,
} from '@metad/eventsourcing';
import type { Entry, SnapshotMeta, StateSnapshot, StateMachine } from '@metad/raft';
import {
  ActiveKinds,
  BATCH_COMMAND_NAME,
  markChangesWithoutHistory,
  mayLackFieldDefaults,
  withFieldDefaults,
  type KindRegistry,
} from '@metad/kinds/rules';
import {
  decodeStateMachineEntry,
  type DecodedStateMachineEntry,
  type StateDigestEntryPayload,
  type LogEntryHeaderFields,
  type LeaseExpiryEntryPayload,
  type LeaseRenewalsEntryPayload,
} from './command-codec.js';
import { applyCarriedEntry, loadCarriedSnapshot } from './carried/apply-carried.js';
import type { CarriedSnapshot } from './carried/carried-entry.js';
import { DigestCheckedStateMachine } from './digest-checked-state-machine.js';
import { CommandRunner } from './command-runner.js';
import { checkCommandDeadline } from './checks/deadline.js';
import {
  FEATURE_LEVELS,
  PER_NAMESPACE_COMMAND_IDS_FEATURE_LEVEL,
  UnreadableEntry,
  type FeatureLevels,
} from './feature-level.js';
import { LogClock, type InheritedAge } from './log-clock.js';
import {
  DEFAULT_STATE_MACHINE_SETTINGS,
  raisePartitionFeatureLevel,
  type StateMachineSettings,
} from './machine-settings.js';
import { managedGrowthOf, withParentFirst } from './managed/dry-run.js';
import { beginPartitionIncarnation } from './new-incarnation.js';
import type { ApplyResult, DryRunResult, CommandOutcome } from './outcome.js';
import { EntryExecution } from './state/entry-execution.js';
import {
  detectRetryOfEvictedCommand,
  createDeduplicationEntry,
  answerDuplicateCommand,
  type NamespacedCommandRequest,
} from './deduplication/repeated-command.js';
import {
  capturePartitionSnapshot,
  restorePartitionSnapshot,
  stateDigest,
} from './state/machine-snapshot.js';
import { applyKindDeclarationsChange, type UserPartitionState } from './state/machine-state.js';
import { CONTINUOUS_LEASES_FEATURE_LEVEL } from './records/lease-schedule.js';
import { RecordStore } from './records/record-store.js';
import type { DeduplicationEntry } from './deduplication/deduplication-row-store.js';
import { unparsedRecordToJson } from './record-text.js';
import { DeduplicationTable } from './deduplication/deduplication-table.js';
import {
  countRecordsInScope,
  REMEMBERED_ERASURES_FEATURE_LEVEL,
  rememberErasure,
  type EraseEntryPayload,
  type RetentionEntryResult,
} from './retention/erasure.js';
import {
  applyRetain,
  initialRetention,
  isRetainDue,
  NO_HORIZON,
  type Horizon,
  type RememberedErasure,
  type RetainEntryPayload,
} from './retention/partition-retention.js';
import {
  RETENTION_FEATURE_LEVEL,
  type RevisedRetentionPolicy,
} from './retention/retention-policy.js';

interface PartitionMachineOptions {
  readonly partition: PartitionId;
  /** The kinds that are compiled into the binary. */
  readonly registry: KindRegistry;
  /** Receives every applied entry once, in log order, after its changes have become readable. */
  readonly sink: (entry: AppliedEntry) => void;
  /**
   * Random seed for this node's hash tables, so that clients cannot choose command ids or keys that
   * collide. The seed does not affect any command's result.
   */
  readonly hashSeed?: number;
  /** The feature levels that this binary supports. */
  readonly levels?: FeatureLevels;
}

/**
 * The parsed request of a command. The leader keeps it in memory with the proposed log entry, to
 * avoid parsing the entry again when applying it.
 */
interface CommandAttachment {
  readonly request: CommandRequest;
}

/**
 * The state machine of a user partition (any partition except the system partition, number 0).
 * Every replica applies the partition's commands in log order. For each command, the state machine:
 *
 * 1. decodes the log entry and advances the partition's clocks;
 * 2. returns the stored result if the command is a retry;
 * 3. checks the command's deadline and preconditions;
 * 4. decides which events the command produces, and applies them to the records;
 * 5. stores the result for later retries. Rejections are stored too.
 *
 * The result depends only on the state and on the entry's bytes, term and index. It never depends
 * on a local clock, randomness or iteration order.
 *
 * Moving records between partitions (split and merge) is not implemented.
 */
export class PartitionStateMachine extends DigestCheckedStateMachine implements StateMachine {
  private state: UserPartitionState;
  private runner: CommandRunner;
  private readonly levels: FeatureLevels;

  constructor(private readonly options: PartitionMachineOptions) {
    super();
    this.levels = options.levels ?? FEATURE_LEVELS;
    this.state = this.emptyState();
    this.runner = this.runnerOf(this.state);
  }

  appliedIndex(): LogIndex {
    return this.state.index;
  }

  /** Returns the term of the last applied entry. */
  appliedTerm(): Term {
    return this.state.term;
  }

  /** Returns the leader's wall-clock timestamp from the last applied log entry that has one. */
  logTime(): LogTime {
    return this.state.clock.time;
  }

  /**
   * Returns the partition's age, a replicated elapsed-time clock in milliseconds. Leases, TTLs and
   * the deduplication window are measured with it.
   */
  age(): CumulativeLeaderTimeMs {
    return this.state.clock.age;
  }

  /** The record store, for lookups, iteration, counts and digests. Callers must not modify it. */
  get records(): RecordStore {
    return this.state.records;
  }

  /** The kinds (record types) that this partition currently accepts. */
  get kinds(): ActiveKinds {
    return this.state.kinds;
  }

  get settings(): StateMachineSettings {
    return this.state.settings;
  }

  /** Returns the point up to which the partition's history is removed. */
  horizon(): Horizon {
    return this.state.retention?.horizon ?? NO_HORIZON;
  }

  horizonIndex(): LogIndex {
    return this.horizon().index;
  }

  /** Returns the indexes to which the retention policy is likely to move the horizon, in order. */
  futureHorizons(): readonly LogIndex[] {
    return this.state.retention?.marks.map(({ index }) => index) ?? [];
  }

  /** Returns the horizon that would remove every applied entry. */
  fullHorizon(): Horizon {
    const { index, latestTime, clock } = this.state;
    return { index, at: Math.max(latestTime, clock.time) };
  }

  erasures(): readonly RememberedErasure[] {
    return this.state.retention?.erasures ?? [];
  }

  /** Returns the revision of the newest retention policy in the partition's log. */
  retentionRevision(): number {
    return this.state.retention?.revision ?? 0;
  }

  /**
   * Returns true if the leader of Raft term `term` should propose a `retain` entry with the policy.
   * `monotonic` is the leader's monotonic clock.
   */
  isRetainDue(policy: RevisedRetentionPolicy, term: Term, monotonic: number): boolean {
    const { retention, clock, index } = this.state;
    const isAging = clock.term === term;
    const age = isAging ? clock.ageAt(monotonic) : clock.age;
    const next = { index: (index + 1) as LogIndex, at: clock.time, age };
    // The age stands still until the term has a timestamped entry, so that entry is due at once.
    const idleMs = isAging ? age - clock.age : Infinity;
    return isRetainDue(retention ?? initialRetention(index), policy, next, idleMs);
  }

  /**
   * Applies a log entry. Returns one result for a command, a list of results for a batch of lease
   * renewals, a `RetentionEntryResult` for a `retain` or `erase` entry, and otherwise undefined.
   */
  apply(entry: Entry, attachment: unknown): EntryResult {
    const { state } = this;
    invariant(
      entry.index === state.index + 1,
      'log entries must be applied in order, exactly once',
    );
    const decoded =
      entry.kind === 'command'
        ? decodeStateMachineEntry(entry.data, attachment === undefined, this.levels)
        : null;
    state.index = entry.index;
    state.term = entry.term;
    if (decoded === null) {
      this.dispatch(NOTHING_DONE);
      return undefined;
    }
    // Never lower the feature level. An entry can carry an older level if its leader had not yet
    // learned that the level was raised.
    if (decoded.level > state.level) raisePartitionFeatureLevel(state, decoded.level);
    if (decoded.type === 'carried') state.clock.carry(entry.term, decoded.time);
    else if (entry.term === state.clock.term) state.clock.observe(entry.term, decoded);
    else this.beginTerm(decoded);
    // The history that a restore discards may have renewed any lease, so a restore restarts them.
    if (decoded.type === 'incarnation' && state.level >= CONTINUOUS_LEASES_FEATURE_LEVEL) {
      state.records.leases.grantAll(state.clock);
    }
    state.remembered.evict(state.clock.age, state.settings, this.hasIdsPerNamespace());
    if (state.level >= RETENTION_FEATURE_LEVEL && decoded.time > state.latestTime) {
      state.latestTime = decoded.time;
    }
    if (state.retention !== null && decoded.type !== 'retain' && decoded.type !== 'digest') {
      state.retention.lastWrite = entry.index;
    }
    return this.applyDecoded(decoded, attachment);
  }

  /**
   * Returns a record as clients see it. Its lease expiry times include any extension caused by a
   * leader change.
   */
  lookup(kind: string, namespace: string, key: string): StoredRecord | null {
    const { records, kinds } = this.state;
    const record = records.get(kind, namespace, key);
    return record && withFieldDefaults(records.leases.shown(record), kinds.registry);
  }

  /**
   * Returns the API form of a record as JSON text, without parsing the stored value. Returns null if
   * the record does not exist or may lack field defaults; `lookup` handles both cases.
   */
  lookupJson(kind: string, namespace: string, key: string): string | null {
    const { records, kinds } = this.state;
    if (mayLackFieldDefaults(kind, kinds.registry)) return null;
    const record = records.getUnparsed(kind, namespace, key);
    return record && unparsedRecordToJson(records.leases.shown(record));
  }

  /**
   * Returns the stored result of a command that was sent to `namespace`, or null if the command is
   * unknown or was evicted from the deduplication table.
   */
  outcomeOf(namespace: string, commandId: string): CommandOutcome | null {
    return this.state.remembered.find(commandId, namespace)?.outcome ?? null;
  }

  /**
   * Computes what `request` would do if it were the next log entry, without changing the state. The
   * result reports the last applied log index instead of the next one. The next index may never be
   * written, so a client that waited for it could hang.
   */
  dryRun(
    namespace: string,
    command: string,
    request: CommandRequest,
    now: LogEntryHeaderFields,
  ): DryRunResult {
    const { state } = this;
    const addressed = { namespace, command, request };
    const known = this.known(addressed);
    if (known !== null) {
      return {
        ...answerDuplicateCommand(known, addressed, this.recordOf),
        changes: [],
        grownBytes: 0,
      };
    }
    const [index, term] = [(state.index + 1) as LogIndex, state.term];
    const level = Math.max(state.level, now.level);
    const context = { now: now.time, index, term, level };
    const age = state.clock.term === term ? state.clock.ageAt(now.monotonic) : state.clock.age;
    const execution = new EntryExecution(context, age, state.version);
    const forgotten = detectRetryOfEvictedCommand(addressed, state.remembered.forgotten, execution);
    const { bytes } = state.records.shareOf(namespace);
    try {
      const outcome = forgotten?.outcome ?? this.decide(addressed, execution);
      const changes =
        command === BATCH_COMMAND_NAME
          ? [...execution.changes]
          : withParentFirst(execution.changes);
      const managedGrowth = managedGrowthOf(state.kinds.registry, changes);
      const grownBytes = state.records.shareOf(namespace).bytes - bytes - managedGrowth;
      return { duplicate: false, outcome: { ...outcome, index: state.index }, changes, grownBytes };
    } finally {
      this.runner.undo(execution);
    }
  }

  /**
   * Returns true once a log entry with a timestamp has been applied in Raft term `term`. No lease
   * can expire in that term until then. A new leader therefore proposes a lease expiry entry that
   * lists no leases, only to put a timestamp into the log.
   */
  isLeaseClockStarted(term: Term): boolean {
    return this.state.clock.term === term;
  }

  /**
   * Returns what a new leader puts into its first expiry entry, given that `elapsedMs` have passed
   * since it applied the last timestamped entry.
   */
  ageAfter(elapsedMs: number): InheritedAge {
    const { term, age } = this.state.clock;
    return { term, age: age + Math.floor(elapsedMs) };
  }

  /**
   * Returns the records whose lease has expired. `now` is the monotonic clock of the leader of Raft
   * term `term`. A record is returned again after `retryMs` if no log entry has ended its lease by
   * then.
   */
  takeDueExpiries(term: Term, now: number, limit: number, retryMs = 1_000): StoredRecord[] {
    const { clock, records } = this.state;
    if (!this.isLeaseClockStarted(term)) return [];
    return records.leases.takeDue(clock.ageAt(now), limit, retryMs);
  }

  /**
   * Returns a hash of all records, or of the records of one kind. Replicas that have applied the
   * same log index return the same hash.
   */
  digest(kind: string | null = null): string {
    const { records } = this.state;
    return (kind === null ? records.digest() : records.digestOf(kind)).toString();
  }

  capture(): StateSnapshot {
    return capturePartitionSnapshot(this.state);
  }

  async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const restored = this.emptyState();
    await restorePartitionSnapshot(restored, meta, chunks, this.levels);
    this.state = restored;
    this.runner = this.runnerOf(restored);
    this.mark = null;
  }

  /**
   * Gives an empty state machine the state of a snapshot of release 0.1. `capture` then
   * returns a snapshot in today's format, which carried entries can follow.
   */
  async restoreCarried(snapshot: CarriedSnapshot): Promise<void> {
    invariant(this.state.index === 0, 'a carried snapshot must be loaded into an empty partition');
    await loadCarriedSnapshot(this.state, snapshot);
  }

  /** Advances the clocks to the first timestamped entry of a term, and extends the leases. */
  private beginTerm(decoded: DecodedStateMachineEntry): void {
    const { clock, term, level, records } = this.state;
    if (level < CONTINUOUS_LEASES_FEATURE_LEVEL) {
      clock.observe(term, decoded);
      records.leases.grantAll(clock);
      return;
    }
    if (decoded.type === 'expiry') {
      const payload = JSON.parse(decoded.body) as LeaseExpiryEntryPayload;
      if (payload.term === term && payload.inherited !== undefined)
        clock.inherit(payload.inherited);
    }
    clock.observe(term, decoded);
    records.leases.beginGrace(clock);
  }

  private applyDecoded(decoded: DecodedStateMachineEntry, attachment: unknown): EntryResult {
    switch (decoded.type) {
      case 'command':
        return this.applyCommand(decoded, attachment);
      case 'renewals':
        return this.applyRenewals(decoded);
      case 'expiry':
        this.applyExpiry(decoded);
        return undefined;
      case 'settings':
        this.state.settings = JSON.parse(decoded.body) as StateMachineSettings;
        this.dispatch(NOTHING_DONE);
        return undefined;
      case 'kinds':
        applyKindDeclarationsChange(this.state, decoded.body);
        this.runner = this.runnerOf(this.state);
        this.dispatch(NOTHING_DONE);
        return undefined;
      case 'digest':
        this.compare(JSON.parse(decoded.body) as StateDigestEntryPayload, stateDigest(this.state));
        this.dispatch(NOTHING_DONE);
        return undefined;
      case 'retain':
        return this.applyRetain(JSON.parse(decoded.body) as RetainEntryPayload);
      case 'erase':
        return this.applyErase(JSON.parse(decoded.body) as EraseEntryPayload);
      case 'incarnation':
        this.dispatch({
          ...NOTHING_DONE,
          changes: beginPartitionIncarnation(this.state, decoded.body),
        });
        return undefined;
      case 'carried':
        this.dispatch(applyCarriedEntry(this.state, decoded.body));
        return undefined;
      case 'system':
        throw new UnreadableEntry('a system command in a user partition');
    }
  }

  private applyRetain(payload: RetainEntryPayload): RetentionEntryResult {
    const horizonBefore = this.horizon();
    this.retain(payload);
    this.dispatch(NOTHING_DONE);
    return { index: this.state.index, horizonBefore, horizon: this.horizon(), existingRecords: 0 };
  }

  /**
   * Erases a deleted record or an empty namespace. Stored command results are the only part of the
   * state that can still hold the values.
   */
  private applyErase({ scope, now }: EraseEntryPayload): RetentionEntryResult {
    const { records, remembered, index, term, clock } = this.state;
    const horizonBefore = this.horizon();
    const existingRecords = countRecordsInScope(records, scope);
    if (existingRecords > 0) {
      this.dispatch(NOTHING_DONE);
    } else {
      remembered.shortenOutcomesOf(scope.namespace);
      if (this.state.level >= REMEMBERED_ERASURES_FEATURE_LEVEL) {
        const retention = this.state.retention ?? initialRetention(index);
        this.state.retention = rememberErasure(retention, scope, index);
      }
      if (now) this.retain({ through: 'now' });
      const { partition, sink } = this.options;
      sink({ partition, index, term, time: clock.time, ...NOTHING_DONE, erased: scope });
    }
    return { index, horizonBefore, horizon: this.horizon(), existingRecords };
  }

  private retain(payload: RetainEntryPayload): void {
    const { state } = this;
    const now = { ...this.fullHorizon(), age: state.clock.age };
    state.retention = applyRetain(state.retention ?? initialRetention(state.index), payload, now);
  }

  private applyCommand(decoded: DecodedStateMachineEntry, attachment: unknown): ApplyResult {
    const { namespace, command, provedBy } = decoded;
    const request =
      attachment === undefined
        ? (JSON.parse(decoded.body) as CommandRequest)
        : (attachment as CommandAttachment).request;
    const execution = this.execution();
    const result = this.executeOnce({ namespace, command, request }, execution);
    const { outcome, duplicate } = result;
    this.dispatch({
      commandId: request.commandId,
      command,
      actor: request.meta?.actor ?? null,
      provedBy,
      reason: request.meta?.reason ?? null,
      changes: execution.changes,
      prolonged: execution.prolonged,
      rejected: outcome.accepted || duplicate ? null : outcome.rejection.code,
    });
    return result;
  }

  private applyRenewals(decoded: DecodedStateMachineEntry): ApplyResult[] {
    const { command, requests } = JSON.parse(decoded.body) as LeaseRenewalsEntryPayload;
    const changes: RecordChange[] = [];
    const prolonged: RecordChange[] = [];
    const results = requests.map(({ namespace, body }) => {
      const request = JSON.parse(body) as CommandRequest;
      const execution = this.execution();
      const result = this.executeOnce({ namespace, command, request }, execution);
      changes.push(...execution.changes);
      prolonged.push(...execution.prolonged);
      return result;
    });
    this.dispatch({ ...NOTHING_DONE, command, changes, prolonged });
    return results;
  }

  private applyExpiry(decoded: DecodedStateMachineEntry): void {
    const payload = JSON.parse(decoded.body) as LeaseExpiryEntryPayload;
    const execution = this.execution();
    if (payload.term === this.state.term) {
      for (const expiring of payload.records) this.expireOne(expiring, execution);
    }
    this.state.version = execution.version;
    this.dispatch({ ...NOTHING_DONE, changes: execution.changes });
  }

  /**
   * Expires one lease after checking it again, because the record may have been renewed or changed
   * since the leader proposed the expiry.
   */
  private expireOne(
    expiring: LeaseExpiryEntryPayload['records'][number],
    execution: EntryExecution,
  ): void {
    const { kind, namespace, key, version } = expiring;
    const { records } = this.state;
    const record = records.get(kind, namespace, key);
    if (record === null || record.version !== version) return;
    const definition = this.state.kinds.registry.kind(kind);
    if (definition === null) return;
    const { lease, ownership } = record;
    const address = { kind: definition, namespace, key };
    if (lease !== null && records.leases.endOf(lease) <= execution.age) {
      this.runner.expire(address, 'record', record, execution);
    } else if (ownership !== records.leases.ownershipAt(execution.age, record)) {
      this.runner.expire(address, 'ownership', record, execution);
    }
  }

  /**
   * Executes a command at most once. The command is not executed if its id is in the deduplication
   * table, or if the id is so old that it may have been evicted from the table.
   */
  private executeOnce(addressed: NamespacedCommandRequest, execution: EntryExecution): ApplyResult {
    const { remembered } = this.state;
    const known = this.known(addressed);
    if (known !== null) return answerDuplicateCommand(known, addressed, this.recordOf);
    const forgotten = detectRetryOfEvictedCommand(addressed, remembered.forgotten, execution);
    if (forgotten !== null) return forgotten;
    const outcome = this.decide(addressed, execution);
    this.state.version = execution.version;
    const command = createDeduplicationEntry(addressed, outcome, execution);
    remembered.add(command, addressed.namespace, execution.age, this.hasIdsPerNamespace());
    return { duplicate: false, outcome };
  }

  private known({ namespace, request }: NamespacedCommandRequest): DeduplicationEntry | null {
    return this.state.remembered.find(
      request.commandId,
      this.hasIdsPerNamespace() ? namespace : null,
    );
  }

  /**
   * Returns true if, at the current feature level, two namespaces can use the same command id
   * without being treated as retries of each other.
   */
  private hasIdsPerNamespace(): boolean {
    return this.state.level >= PER_NAMESPACE_COMMAND_IDS_FEATURE_LEVEL;
  }

  private readonly recordOf = ({ namespace, command, request }: NamespacedCommandRequest) =>
    this.runner.recordOf({ namespace, command, data: request.data }, this.state.level);

  private decide(
    { namespace, command, request }: NamespacedCommandRequest,
    execution: EntryExecution,
  ): CommandOutcome {
    const { index, now } = execution.context;
    if (request.deadline !== undefined) {
      const windowMs = this.state.settings.deduplicationWindowMs;
      const late = checkCommandDeadline(request.deadline, now, windowMs);
      if (late !== null)
        return { accepted: false, index, time: now, rejection: late, record: null };
    }
    const expect = (request.expect as JsonRecordData | undefined) ?? null;
    return this.runner.run({ namespace, command, data: request.data, expect }, execution);
  }

  private execution(): EntryExecution {
    const { clock, index, term, version, level } = this.state;
    return new EntryExecution({ now: clock.time, index, term, level }, clock.age, version);
  }

  private dispatch(done: EntryEffect): void {
    const { index, term, clock } = this.state;
    const { commandId, command, actor, provedBy, reason, changes, prolonged, rejected } = done;
    const { partition } = this.options;
    // Copy the fields one by one, because object spread makes applying a log entry 10% slower.
    this.options.sink({
      partition,
      index,
      term,
      time: clock.time,
      commandId,
      command,
      actor,
      provedBy,
      reason,
      changes: markChangesWithoutHistory(changes, this.state.kinds.registry),
      prolonged,
      rejected,
    });
  }

  private emptyState(): UserPartitionState {
    const { registry, hashSeed = 0 } = this.options;
    return {
      index: 0 as LogIndex,
      term: 0 as Term,
      level: 0,
      version: 0,
      clock: new LogClock(),
      settings: DEFAULT_STATE_MACHINE_SETTINGS,
      kinds: ActiveKinds.only(registry),
      records: new RecordStore(registry, hashSeed),
      remembered: new DeduplicationTable(hashSeed),
      latestTime: 0,
      retention: null,
    };
  }

  private runnerOf(state: UserPartitionState): CommandRunner {
    return new CommandRunner(state.kinds, state.records, () => state.settings);
  }
}

type EntryResult = ApplyResult | readonly ApplyResult[] | RetentionEntryResult | undefined;

type EntryEffect = Omit<AppliedEntry, 'partition' | 'index' | 'term' | 'time'>;

const NOTHING_DONE: EntryEffect = {
  commandId: null,
  command: null,
  actor: null,
  provedBy: null,
  reason: null,
  changes: [],
  prolonged: [],
  rejected: null,
};
