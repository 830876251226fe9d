import {
  invariant,
  type LogAge,
  type LogIndex,
  type LogTime,
  type PartitionId,
  type Term,
} from '@metad/foundation';
import type { CommandRequest } from '@metad/contract';
import type { AppliedEntry, RecordChange, StoredRecord, Value } from '@metad/eventsourcing';
import type { Entry, SnapshotMeta, StateImage, StateMachine } from '@metad/raft';
import { AppliedKinds, wholeRecord, type KindRegistry } from '@metad/kinds/rules';
import {
  decodeEntry,
  type DecodedEntry,
  type DigestPayload,
  type EntryStamp,
  type ExpiryPayload,
  type IncarnationPayload,
  type RenewalsPayload,
} from './command-codec.js';
import { ComparedMachine } from './compared-machine.js';
import { CommandRunner } from './command-runner.js';
import { checkDeadline } from './checks/deadline.js';
import {
  FEATURE_LEVELS,
  OWN_IDS_LEVEL,
  UnreadableEntry,
  type FeatureLevels,
} from './feature-level.js';
import { LogClock } from './log-clock.js';
import { DEFAULT_SETTINGS, raiseLevel, type MachineSettings } from './machine-settings.js';
import type { ApplyResult, DryRunResult, Outcome } from './outcome.js';
import { Execution } from './state/execution.js';
import {
  checkForgotten,
  remember,
  repeat,
  type AddressedRequest,
} from './deduplication/repeated-command.js';
import { captureState, restoreState, stateDigest } from './state/machine-image.js';
import { takeUp, type MachineState } from './state/machine-state.js';
import { RecordStore } from './records/record-store.js';
import type { RememberedCommand } from './deduplication/command-rows.js';
import { RememberedCommands } from './deduplication/remembered-commands.js';

interface PartitionMachineOptions {
  readonly partition: PartitionId;
  /** Kinds that the program brings. */
  readonly registry: KindRegistry;
  /** Receives every entry once, in order, after its effect can be read here. */
  readonly sink: (entry: AppliedEntry) => void;
  /** Drawn by each node for itself, so that clients cannot make command ids or keys collide; no
   * result depends on it. */
  readonly hashSeed?: number;
  /** Feature levels that the program knows. */
  readonly levels?: FeatureLevels;
}

/** What the proposer knows already, so that this node need not parse the bytes again. */
interface CommandAttachment {
  readonly request: CommandRequest;
}

/**
 * The state machine of a user partition: every command of every kind runs here, in log order, on
 * every replica alike.
 *
 *     entry → decode → clock → seen before? → deadline → expect → decide → evolve → remember
 *
 * The result depends on the state and the entry's bytes, term and index only: no clock, no dice, no
 * order of iteration. Refusals are results like any other and are remembered like any other.
 *
 * Missing: moving records between partitions (split and merge).
 */
export class PartitionMachine extends ComparedMachine implements StateMachine {
  private state: MachineState;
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

  /** Term of the newest entry applied. */
  appliedTerm(): Term {
    return this.state.term;
  }

  /** Log time of the newest entry that has one. */
  logTime(): LogTime {
    return this.state.clock.time;
  }

  /** What leases, times to live and deduplication run on. */
  age(): LogAge {
    return this.state.clock.age;
  }

  /** The records, for look-ups, iteration, counts and digests. Read only. */
  get records(): RecordStore {
    return this.state.records;
  }

  /** The kinds that are in force in this partition. */
  get kinds(): AppliedKinds {
    return this.state.kinds;
  }

  get settings(): MachineSettings {
    return this.state.settings;
  }

  /** Returns an `ApplyResult` for a command, a list of them for renewals, else undefined. */
  apply(entry: Entry, attachment: unknown): ApplyResult | readonly ApplyResult[] | undefined {
    const { state } = this;
    invariant(entry.index === state.index + 1, 'entries are applied in order, each once');
    const decoded =
      entry.kind === 'command'
        ? decodeEntry(entry.data, attachment === undefined, this.levels)
        : null;
    state.index = entry.index;
    state.term = entry.term;
    if (decoded === null) {
      this.dispatch(NOTHING_DONE);
      return undefined;
    }
    // Its leader may not know yet that the level was raised while another one led.
    if (decoded.level > state.level) raiseLevel(state, decoded.level);
    const { clock } = state;
    if (clock.observe(entry.term, decoded)) state.records.leases.grantAll(clock);
    state.remembered.forget(clock.age, state.settings, this.isApart());
    return this.applyDecoded(decoded, attachment);
  }

  /** The record as it is shown, with the times at which its leases really end. */
  lookup(kind: string, namespace: string, key: string): StoredRecord | null {
    const { records, kinds } = this.state;
    const record = records.get(kind, namespace, key);
    return record && wholeRecord(records.leases.shown(record), kinds.registry);
  }

  /**
   * What became of a command that was sent to `namespace`, while it is remembered; null also of one
   * that is forgotten.
   */
  outcomeOf(namespace: string, commandId: string): Outcome | null {
    return this.state.remembered.find(commandId, namespace)?.outcome ?? null;
  }

  /**
   * What `request` would do as the next entry of this leader's term, with the stamp `now`. Changes
   * nothing. The outcome stands at the index that was read: nobody may ever write the next one, and
   * whoever waited for it would wait in vain.
   */
  dryRun(
    namespace: string,
    command: string,
    request: CommandRequest,
    now: EntryStamp,
  ): DryRunResult {
    const { state } = this;
    const addressed = { namespace, command, request };
    const known = this.known(addressed);
    if (known !== null) {
      return { ...repeat(known, addressed, this.recordOf), changes: [], grownBytes: 0 };
    }
    const [index, term] = [(state.index + 1) as LogIndex, state.term];
    const level = Math.max(state.level, now.level);
    const context = { now: now.time, index, term, level };
    const age = state.clock.term === term ? state.clock.ageAt(now.monotonic) : state.clock.age;
    const execution = new Execution(context, age, state.version);
    const forgotten = checkForgotten(addressed, state.remembered.forgotten, execution);
    const { bytes } = state.records.shareOf(namespace);
    try {
      const outcome = forgotten?.outcome ?? this.decide(addressed, execution);
      const changes = [...execution.changes];
      const grownBytes = state.records.shareOf(namespace).bytes - bytes;
      return { duplicate: false, outcome: { ...outcome, index: state.index }, changes, grownBytes };
    } finally {
      this.runner.undo(execution);
    }
  }

  /** True once `term` has measured time: before, the leader proposes an empty expiry. */
  isLeaseClockStarted(term: Term): boolean {
    return this.state.clock.term === term;
  }

  /**
   * For the leader of `term`: records whose lease is over when its monotonic clock says `now`. Each
   * comes again after `retryMs` unless an entry has ended its lease by then.
   */
  takeDueExpiries(term: Term, now: number, limit: number, retryMs = 1_000): StoredRecord[] {
    const { clock, records } = this.state;
    if (!this.isLeaseClockStarted(term)) return [];
    return records.leases.takeDue(clock.ageAt(now), limit, retryMs);
  }

  /** Of all records, or of one kind's; equal on two replicas that applied the same index. */
  digest(kind: string | null = null): string {
    const { records } = this.state;
    return (kind === null ? records.digest() : records.digestOf(kind)).toString();
  }

  capture(): StateImage {
    return captureState(this.state);
  }

  async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const restored = this.emptyState();
    await restoreState(restored, meta, chunks, this.levels);
    this.state = restored;
    this.runner = this.runnerOf(restored);
    this.mark = null;
  }

  private applyDecoded(
    decoded: DecodedEntry,
    attachment: unknown,
  ): ApplyResult | readonly ApplyResult[] | undefined {
    switch (decoded.type) {
      case 'command':
        return this.applyCommand(decoded, attachment);
      case 'renewals':
        return this.applyRenewals(decoded);
      case 'expiry':
        this.applyExpiry(decoded);
        return undefined;
      case 'settings':
        this.state.settings = JSON.parse(decoded.body) as MachineSettings;
        this.dispatch(NOTHING_DONE);
        return undefined;
      case 'kinds':
        takeUp(this.state, decoded.body);
        this.runner = this.runnerOf(this.state);
        this.dispatch(NOTHING_DONE);
        return undefined;
      case 'digest':
        this.compare(JSON.parse(decoded.body) as DigestPayload, stateDigest(this.state));
        this.dispatch(NOTHING_DONE);
        return undefined;
      case 'incarnation':
        this.state.version += (JSON.parse(decoded.body) as IncarnationPayload).versionsSkipped;
        this.dispatch(NOTHING_DONE);
        return undefined;
      case 'system':
        throw new UnreadableEntry('a system command in a user partition');
    }
  }

  private applyCommand(decoded: DecodedEntry, attachment: unknown): ApplyResult {
    const { namespace, command, provedBy } = decoded;
    const request =
      attachment === undefined
        ? (JSON.parse(decoded.body) as CommandRequest)
        : (attachment as CommandAttachment).request;
    const execution = this.execution();
    const result = this.once({ namespace, command, request }, execution);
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

  private applyRenewals(decoded: DecodedEntry): ApplyResult[] {
    const { command, requests } = JSON.parse(decoded.body) as RenewalsPayload;
    const changes: RecordChange[] = [];
    const prolonged: RecordChange[] = [];
    const results = requests.map(({ namespace, body }) => {
      const request = JSON.parse(body) as CommandRequest;
      const execution = this.execution();
      const result = this.once({ namespace, command, request }, execution);
      changes.push(...execution.changes);
      prolonged.push(...execution.prolonged);
      return result;
    });
    this.dispatch({ ...NOTHING_DONE, command, changes, prolonged });
    return results;
  }

  private applyExpiry(decoded: DecodedEntry): void {
    const payload = JSON.parse(decoded.body) as ExpiryPayload;
    const execution = this.execution();
    if (payload.term === this.state.term) {
      for (const expiring of payload.records) this.expireOne(expiring, execution);
    }
    this.state.version = execution.version;
    this.dispatch({ ...NOTHING_DONE, changes: execution.changes });
  }

  /** The leader's view is checked again: the record may have been renewed or changed since. */
  private expireOne(expiring: ExpiryPayload['records'][number], execution: Execution): void {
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

  /** Executes a command unless it was executed before. */
  private once(addressed: AddressedRequest, execution: Execution): ApplyResult {
    const { remembered } = this.state;
    const known = this.known(addressed);
    if (known !== null) return repeat(known, addressed, this.recordOf);
    const forgotten = checkForgotten(addressed, remembered.forgotten, execution);
    if (forgotten !== null) return forgotten;
    const outcome = this.decide(addressed, execution);
    this.state.version = execution.version;
    const command = remember(addressed, outcome, execution);
    remembered.add(command, addressed.namespace, execution.age, this.isApart());
    return { duplicate: false, outcome };
  }

  private known({ namespace, request }: AddressedRequest): RememberedCommand | null {
    return this.state.remembered.find(request.commandId, this.isApart() ? namespace : null);
  }

  /** Whether each namespace has its own command ids. */
  private isApart(): boolean {
    return this.state.level >= OWN_IDS_LEVEL;
  }

  private readonly recordOf = ({ namespace, command, request }: AddressedRequest) =>
    this.runner.recordOf({ namespace, command, data: request.data }, this.state.level);

  private decide({ namespace, command, request }: AddressedRequest, execution: Execution): Outcome {
    const { index, now } = execution.context;
    if (request.deadline !== undefined) {
      const windowMs = this.state.settings.deduplicationWindowMs;
      const late = checkDeadline(request.deadline, now, windowMs);
      if (late !== null)
        return { accepted: false, index, time: now, rejection: late, record: null };
    }
    const expect = (request.expect as Value | undefined) ?? null;
    return this.runner.run({ namespace, command, data: request.data, expect }, execution);
  }

  private execution(): Execution {
    const { clock, index, term, version, level } = this.state;
    return new Execution({ now: clock.time, index, term, level }, clock.age, version);
  }

  private dispatch(done: EntryEffect): void {
    const { index, term, clock } = this.state;
    const { commandId, command, actor, provedBy, reason, changes, prolonged, rejected } = done;
    const { partition } = this.options;
    // Not by spreading `done`: that would cost a tenth of what an entry costs.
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
      changes,
      prolonged,
      rejected,
    });
  }

  private emptyState(): MachineState {
    const { registry, hashSeed = 0 } = this.options;
    return {
      index: 0 as LogIndex,
      term: 0 as Term,
      level: 0,
      version: 0,
      clock: new LogClock(),
      settings: DEFAULT_SETTINGS,
      kinds: AppliedKinds.only(registry),
      records: new RecordStore(registry, hashSeed),
      remembered: new RememberedCommands(hashSeed),
    };
  }

  private runnerOf(state: MachineState): CommandRunner {
    return new CommandRunner(state.kinds.registry, state.records, () => state.settings);
  }
}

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
