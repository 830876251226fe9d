import { hashContent } from '@metad/eventsourcing';
import { parseJson } from '@metad/foundation';
import { reject } from '../rules/decision.js';
import { checkDeadline, checkHorizon } from '../rules/preconditions.js';
import type { SourceCommand, SourceEntry, SourceRequest, SourceSettings } from '../source-types.js';
import type { LogEntry } from '../storage/encoding.js';
import { CommandExecution, findTarget } from './command-execution.js';
import { decodeEntry, type DecodedEntry } from './decode-entry.js';
import { formatAddress, type PartitionState, type RecordAddress } from './partition-state.js';

/** The feature level from which command ids older than the horizon are rejected. */
const HORIZON_LEVEL = 2;
/** The size that release 0.1 assumed for an outcome, in addition to its request and records. */
const OUTCOME_OVERHEAD_BYTES = 400;

const NO_EFFECT = {
  commands: [],
  commandId: null,
  command: null,
  actor: null,
  reason: null,
  rejected: null,
  changes: [],
  renewed: [],
  settings: null,
};

type Effect = Pick<SourceEntry, 'type'> & Partial<SourceEntry>;
type SentCommand = Pick<SourceCommand, 'namespace' | 'command' | 'request'>;

interface RenewalsPayload {
  readonly command: string;
  readonly requests: readonly { readonly namespace: string; readonly body: string }[];
}

interface ExpiryPayload {
  /** The term of the leader that saw the leases end. In any other term, the entry has no effect. */
  readonly term: number;
  readonly records: readonly (RecordAddress & { readonly version: number })[];
}

/** Applies the next entry of a user partition as release 0.1 did, and returns its effect. */
export function applyEntry(state: PartitionState, entry: LogEntry): SourceEntry {
  const { index, term, kind, data } = entry;
  if (index !== state.index + 1) throw new Error(`the last applied entry is ${state.index}`);
  state.index = index;
  state.term = term;
  const effect = kind === 'command' ? applyDecoded(state, decodeEntry(data)) : { type: kind };
  return { index, term, time: state.time, ...NO_EFFECT, ...effect };
}

function applyDecoded(state: PartitionState, decoded: DecodedEntry): Effect {
  const { type, level, time, payload } = decoded;
  state.advanceTime(time);
  switch (type) {
    case 'command':
      return applyCommand(state, decoded);
    case 'renewals': {
      const { command, requests } = payload as RenewalsPayload;
      const sent = requests.map(({ namespace, body }) => ({
        namespace,
        command,
        request: parseJson(body) as SourceRequest,
      }));
      return { type, command, ...executeAll(state, sent, level) };
    }
    case 'expiry': {
      const { term, records } = payload as ExpiryPayload;
      if (term !== state.term) return { type };
      const execution = new CommandExecution(state);
      for (const { kind, namespace, key, version } of records) {
        execution.expire({ kind, namespace, key }, version);
      }
      return { type, changes: execution.changes };
    }
    case 'settings':
      state.settings = payload as SourceSettings;
      return { type, settings: state.settings };
    case 'system':
      throw new Error('the entry is a system command');
  }
}

function applyCommand(state: PartitionState, decoded: DecodedEntry): Effect {
  const { namespace, command, level } = decoded;
  const request = decoded.payload as SourceRequest;
  const executed = executeAll(state, [{ namespace, command, request }], level);
  const { outcome, duplicate } = executed.commands[0] as SourceCommand;
  return {
    type: 'command',
    commandId: request.commandId,
    command,
    actor: request.meta?.actor ?? null,
    reason: request.meta?.reason ?? null,
    rejected: outcome.accepted || duplicate ? null : outcome.rejection.code,
    ...executed,
  };
}

function executeAll(
  state: PartitionState,
  sent: readonly SentCommand[],
  level: number,
): Pick<SourceEntry, 'commands' | 'changes' | 'renewed'> {
  const executions: CommandExecution[] = [];
  const commands = sent.map((each) => {
    const execution = new CommandExecution(state);
    executions.push(execution);
    return { ...each, ...executeOnce(state, each, level, execution) };
  });
  const renewals = executions.flatMap((execution) => execution.renewals);
  const latest = new Map(renewals.map((record) => [formatAddress(record), record]));
  // A renewal that was rolled back with its batch, or overtaken by a later change, is left out.
  const renewed = [...latest.values()].flatMap((renewal) => {
    const record = state.find(renewal);
    return record?.expiresAt === renewal.expiresAt ? [record] : [];
  });
  return { commands, changes: executions.flatMap(({ changes }) => changes), renewed };
}

/** Executes a command and remembers its outcome, unless its id is known or too old. */
function executeOnce(
  state: PartitionState,
  { namespace, command, request }: SentCommand,
  level: number,
  execution: CommandExecution,
): Pick<SourceCommand, 'outcome' | 'duplicate' | 'remembered'> {
  const { commandId, data, expect, deadline } = request;
  const step = { command, data, expect };
  const { high, low, bytes } = hashContent({ namespace, ...step });
  const known = state.commandMemory.find(commandId);
  if (known?.high === high && known.low === low) {
    return { outcome: known.outcome, duplicate: true, remembered: false };
  }
  if (known !== null) {
    const message = 'this commandId was used for another command; make a new one for each command';
    const rejection = reject('COMMAND_ID_REUSED', 'command-id-once', message);
    const target = findTarget(namespace, step);
    const record = target === null ? undefined : state.find(target.address);
    const { index, time } = known.outcome;
    return {
      outcome: { accepted: false, index, time, rejection, record },
      duplicate: false,
      remembered: false,
    };
  }
  const tooOld = level >= HORIZON_LEVEL ? checkHorizon(commandId, state.horizon) : null;
  if (tooOld !== null) {
    return {
      outcome: execution.rejectWith(tooOld, undefined),
      duplicate: false,
      remembered: false,
    };
  }
  const late = checkDeadline(deadline, state.time, state.settings.deduplicationWindowMs);
  const outcome = late === null ? execution.run(namespace, step) : execution.rejectWith(late, null);
  const size = OUTCOME_OVERHEAD_BYTES + bytes + execution.recordBytes;
  state.commandMemory.add({ commandId, high, low, outcome }, size);
  return { outcome, duplicate: false, remembered: true };
}
