import type { CommandRequest } from '@metad/contract';
import {
  formatIsoTime,
  hashContent,
  rejection,
  type ContentHash,
  type StoredRecord,
  type Value,
} from '@metad/eventsourcing';
import type { ApplyResult, Outcome } from '../outcome.js';
import type { Execution } from '../state/execution.js';
import { timeOfCommandId } from './command-id.js';
import type { ForgottenCommands } from './forgotten-commands.js';
import type { RememberedCommand } from './command-rows.js';

/** A request under the namespace and command name of its entry. */
export interface AddressedRequest {
  readonly namespace: string;
  readonly command: string;
  readonly request: CommandRequest;
}

/**
 * What a retry must repeat: namespace, command, data and `expect`, in any order of properties. The
 * deadline, `meta` and `dryRun` may differ.
 */
function contentOf({ namespace, command, request }: AddressedRequest): ContentHash {
  const { data, expect } = request;
  // To the hash null is as good as absent; to a command it means "remove", or "expect none".
  const nulls =
    holdsNull(data) || holdsNull(expect)
      ? [...nullsIn(data, 'data'), ...nullsIn(expect, 'expect')].sort()
      : null;
  return hashContent({ namespace, command, data, expect, nulls });
}

function holdsNull(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return value === null;
  const parts = value as Value;
  for (const name in parts) if (holdsNull(parts[name])) return true;
  return false;
}

function* nullsIn(value: unknown, path: string): Generator<string> {
  if (value === null) yield path;
  if (typeof value !== 'object' || value === null) return;
  for (const [name, part] of Object.entries(value)) yield* nullsIn(part, `${path}/${name}`);
}

/** The one record that a command is about; null if there is none, undefined if it has many. */
type FindRecord = (addressed: AddressedRequest) => StoredRecord | null | undefined;

/** The answer to a command whose id has been seen: its outcome, or a refusal of the id. */
export function repeat(
  known: RememberedCommand,
  addressed: AddressedRequest,
  recordOf: FindRecord,
): ApplyResult {
  const { high, low } = contentOf(addressed);
  const { outcome } = known;
  if (known.high === high && known.low === low) return { duplicate: true, outcome };
  const message = 'this commandId was used for another command; make a new one for each command';
  const cause = rejection('COMMAND_ID_REUSED', 'command-id-once', message);
  const { index, time } = outcome;
  // The record as it stands, not as it was at `index`: what the caller decides anew from.
  const record = recordOf(addressed);
  return {
    duplicate: false,
    outcome: { accepted: false, index, time, rejection: cause, record },
  };
}

/**
 * An id of version 7 tells when it was made. If ids of that time have been forgotten, the command
 * may have been applied and this be its second time. Its outcome cannot be told any more, so that
 * is the answer; nothing happens, and nothing is remembered. Ids of other versions tell nothing:
 * for them the promise ends when they are forgotten.
 */
export function checkForgotten(
  { namespace, request: { commandId } }: AddressedRequest,
  forgotten: ForgottenCommands,
  { context }: Execution,
): ApplyResult | null {
  const madeAt = timeOfCommandId(commandId);
  if (madeAt === null || !forgotten.mayHold(namespace, madeAt)) return null;
  const made = formatIsoTime(madeAt);
  const message =
    `this commandId was made at ${made}, and commands of that time are no longer remembered: ` +
    'whether it was applied cannot be told. Read the record; if the id is new, the clock that ' +
    'made it is behind';
  const details = { madeAt: made };
  const cause = rejection('OUTCOME_UNKNOWN', 'command-id-forgotten', message, details);
  const { index, now: time } = context;
  return {
    duplicate: false,
    outcome: { accepted: false, index, time, rejection: cause, record: undefined },
  };
}

/** Estimated bytes that one remembered command costs beside what its outcome refers to. */
const FIXED_BYTES = 400;

export function remember(
  addressed: AddressedRequest,
  outcome: Outcome,
  { recordBytes }: Execution,
): RememberedCommand {
  const { high, low, bytes } = contentOf(addressed);
  const { commandId } = addressed.request;
  return { commandId, high, low, bytes: FIXED_BYTES + bytes + recordBytes, outcome };
}
