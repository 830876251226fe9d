import { stateAfterReply, effectOf, recordModel } from './record-model.js';
import type { RecordInput, RecordOutput, RecordState } from './record-model.js';

/** One entry of a partition's log, as returned by the `log.read` admin request. */
export interface LoggedEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: string;
  readonly commandId?: string;
  readonly namespace?: string;
}

/** A command and its reply as recorded by the client. `key` identifies the target record. */
export interface SentCommand {
  readonly key: string;
  readonly input: Extract<RecordInput, { kind: 'command' }>;
  readonly output?: RecordOutput;
  readonly index: number | null;
}

/** Marks a record whose state cannot be determined from the replies that clients received. */
export const UNDETERMINED_RECORD: RecordState = { ...recordModel.initial, version: -1 };

export interface FoldResult {
  readonly faults: readonly string[];
  /** The final state of each record, by key. Deleted records have a null value. */
  readonly records: ReadonlyMap<string, RecordState>;
  /** Number of log entries that repeated an earlier command and had to be deduplicated. */
  readonly repeated: number;
}

/**
 * Replays one partition's log through the record model and compares every client reply with the
 * model. Each acknowledged command must be in the log at the acknowledged index, have the
 * acknowledged outcome, and take effect once.
 */
export function foldLog(
  partition: number,
  log: readonly LoggedEntry[],
  sent: ReadonlyMap<string, SentCommand>,
  namespace: string,
): FoldResult {
  const fold = new Fold(partition, sent, namespace);
  for (const entry of log) fold.take(entry);
  fold.lookForLost();
  return fold;
}

class Fold implements FoldResult {
  readonly faults: string[] = [];
  readonly records = new Map<string, RecordState>();
  repeated = 0;
  private readonly seen = new Map<string, number>();
  private lastIndex = 0;
  /** Version of the latest acknowledged change. Versions increase across the whole partition. */
  private lastVersion = 0;

  constructor(
    private readonly partition: number,
    private readonly sent: ReadonlyMap<string, SentCommand>,
    private readonly namespace: string,
  ) {}

  take({ index, commandId, namespace }: LoggedEntry): void {
    if (this.lastIndex !== 0 && index !== this.lastIndex + 1) {
      this.fault(`the log jumps from ${this.lastIndex} to ${index}`);
    }
    this.lastIndex = index;
    // Commands in other namespaces come from other workloads, which are checked separately.
    if (commandId === undefined || (namespace ?? this.namespace) !== this.namespace) return;
    if (this.seen.has(commandId)) {
      this.repeated += 1;
      return;
    }
    this.seen.set(commandId, index);
    const command = this.sent.get(commandId);
    if (command) this.apply(command, index);
    else this.fault(`entry ${index} holds a command that nobody sent: ${commandId}`);
  }

  lookForLost(): void {
    for (const [commandId, { output, index, key }] of this.sent) {
      if (output?.kind !== 'accepted' || this.seen.has(commandId)) continue;
      this.fault(`acknowledged command ${commandId} on ${key} (index ${index}) is not in the log`);
    }
  }

  private apply(command: SentCommand, index: number): void {
    const { key, input, output } = command;
    const known = this.records.get(key) ?? recordModel.initial;
    const before =
      known === UNDETERMINED_RECORD ? UNDETERMINED_RECORD : withReadVersion(known, command);
    if (before === UNDETERMINED_RECORD) {
      this.records.set(key, UNDETERMINED_RECORD);
      return;
    }
    const effect = effectOf(before, input);
    const accepted = output?.kind === 'accepted' ? output : null;
    const seen = accepted && effect.outcome !== 'refused' && stateAfterReply(effect, accepted);
    const after = seen || effect.state;
    this.records.set(key, after);
    if (output) this.compare(command, index, effect.outcome, seen === null);
  }

  private compare(
    { key, input, output, index: told }: SentCommand,
    index: number,
    outcome: string,
    isImpossible: boolean,
  ): void {
    const where = `${input.command} ${input.commandId} on ${key} at index ${index}`;
    if (told !== null && told !== index) this.fault(`${where} was acknowledged for index ${told}`);
    if (output?.kind === 'refused' && outcome !== 'refused') {
      this.fault(`${where} was refused (${output.code}) where the model says ${outcome}`);
    }
    if (output?.kind !== 'accepted') return;
    if (outcome === 'refused' || ![outcome, 'duplicate'].includes(output.outcome)) {
      this.fault(`${where} was answered ${output.outcome} where the model says ${outcome}`);
    } else if (isImpossible) {
      this.fault(`${where} gave version ${output.version} and fence ${output.fence}`);
    }
    if (outcome !== 'applied') return;
    if (output.version <= this.lastVersion) {
      this.fault(`${where} gave version ${output.version} after ${this.lastVersion}`);
    }
    this.lastVersion = output.version;
  }

  private fault(text: string): void {
    this.faults.push(`partition ${this.partition}: ${text}`);
  }
}

/**
 * Infers a record's unknown version from a command's precondition. The client may have learned the
 * version from a read after a change whose reply was lost, and reads do not appear in the log.
 */
function withReadVersion(state: RecordState, { input, output }: SentCommand): RecordState {
  const version = input.expect?.['version'];
  if (state.isVersionKnown || typeof version !== 'number' || version <= state.version) return state;
  if (output === undefined) return UNDETERMINED_RECORD;
  return output.kind === 'refused' ? state : { ...state, version, isVersionKnown: true };
}
