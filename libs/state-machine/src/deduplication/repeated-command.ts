import { isMemoryProbeId, type CommandRequest } from '@metad/contract';
import {
  formatIsoTime,
  hashContent,
  rejection,
  type ContentHash,
  type StoredRecord,
  type JsonRecordData,
} from '@metad/eventsourcing';
import { firstReleaseContentOf } from '../carried/first-release-hash.js';
import type { ApplyResult, CommandOutcome } from '../outcome.js';
import type { EntryExecution } from '../state/entry-execution.js';
import type { UserPartitionState } from '../state/machine-state.js';
import { commandIdTimestamp } from './command-id.js';
import type { EvictedCommandIds } from './evicted-command-ids.js';
import type { DeduplicationEntry } from './deduplication-row-store.js';

/** A command request together with the namespace and command name from its log entry. */
export interface NamespacedCommandRequest {
  readonly namespace: string;
  readonly command: string;
  readonly request: CommandRequest;
}

export type RequestHash = ContentHash;

/** A transaction as its home knows it. The hash stands for the steps in other partitions. */
interface HashedRequest {
  readonly namespace: string;
  readonly request: Pick<CommandRequest, 'commandId'>;
  readonly requestHash: RequestHash;
}

export type DeduplicatedRequest = NamespacedCommandRequest | HashedRequest;

const hashOf = (addressed: DeduplicatedRequest): RequestHash =>
  'command' in addressed ? hashRequest(addressed) : addressed.requestHash;

/**
 * Hashes the parts of a request that a retry must repeat: namespace, command, data and `expect`.
 * Property order is ignored. The other fields, such as the deadline, may differ between retries.
 */
export function hashRequest({
  namespace,
  command,
  request,
}: NamespacedCommandRequest): RequestHash {
  const { data, expect } = request;
  // `hashContent` treats a null field like a missing field. In a command they differ, because null
  // means "remove this field" or "expect no value". The paths of all null fields are therefore
  // added to the hashed content.
  const nulls =
    holdsNull(data) || holdsNull(expect)
      ? [...nullsIn(data, 'data'), ...nullsIn(expect, 'expect')].sort()
      : null;
  return hashContent({ namespace, command, data, expect, nulls });
}

function holdsNull(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return value === null;
  if (Array.isArray(value)) return value.some(holdsNull);
  const parts = value as JsonRecordData;
  for (const name in parts) if (holdsNull(parts[name])) return true;
  return false;
}

function* nullsIn(value: unknown, path: string): Generator<string> {
  if (value === null) yield path;
  if (typeof value !== 'object' || value === null) return;
  for (const [name, part] of Object.entries(value)) yield* nullsIn(part, `${path}/${name}`);
}

/**
 * Returns the record that a command targets, null if the record does not exist, or undefined if the
 * command targets several records.
 */
type FindRecord = (addressed: NamespacedCommandRequest) => StoredRecord | null | undefined;

/**
 * Answers a command whose id is already in the deduplication table. Returns the original result if
 * the command has the same content as the original, and COMMAND_ID_REUSED otherwise.
 */
export function answerDuplicateCommand(
  known: DeduplicationEntry,
  addressed: DeduplicatedRequest,
  recordOf: FindRecord,
): ApplyResult {
  const { high, low } =
    known.hasFirstReleaseHash === true && 'command' in addressed
      ? firstReleaseContentOf(addressed.namespace, addressed.command, addressed.request)
      : hashOf(addressed);
  const { outcome } = known;
  if (known.high === high && known.low === low) return { duplicate: true, outcome };
  const message = 'this commandId was used for another command; make a new one for each command';
  const cause = rejection('COMMAND_ID_REUSED', 'command-id-once', message);
  const { index, time } = outcome;
  // Attach the record as it is now, not as it was after the original command. The client needs the
  // current record to prepare a new command.
  const record = 'command' in addressed ? recordOf(addressed) : undefined;
  return {
    duplicate: false,
    outcome: { accepted: false, index, time, rejection: cause, record },
  };
}

interface ExecutionTime {
  readonly context: Pick<EntryExecution['context'], 'index' | 'now'>;
}

/**
 * Detects a possible retry of a command that was evicted from the deduplication table. Returns
 * OUTCOME_UNKNOWN if ids with the same UUIDv7 timestamp may have been evicted, and null otherwise.
 * Such a command must not be executed, because it may already have been applied. Other UUID
 * versions have no timestamp, so their retries cannot be detected after eviction.
 */
export function detectRetryOfEvictedCommand(
  { namespace, request: { commandId } }: DeduplicatedRequest,
  forgotten: EvictedCommandIds,
  execution: ExecutionTime,
): ApplyResult | null {
  const madeAt = commandIdTimestamp(commandId);
  if (madeAt === null || !forgotten.mayContain(namespace, madeAt)) return null;
  return answerForgotten(madeAt, execution);
}

/** Answers a dry run that has a `memoryProbeId`. No log entry may depend on this answer. */
export function detectEvictionsSinceProbe(
  { namespace, request: { commandId } }: DeduplicatedRequest,
  { remembered, settings }: Pick<UserPartitionState, 'remembered' | 'settings'>,
  execution: ExecutionTime,
): ApplyResult | null {
  const since = isMemoryProbeId(commandId) ? commandIdTimestamp(commandId) : null;
  if (since === null || !remembered.mayHaveEvictedSince(namespace, since, settings)) return null;
  return answerForgotten(since, execution);
}

function answerForgotten(madeAt: number, { context }: ExecutionTime): ApplyResult {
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

/** Estimated fixed size of a deduplication entry, in bytes, excluding its data and records. */
const FIXED_BYTES = 400;

export function createDeduplicationEntry(
  addressed: DeduplicatedRequest,
  outcome: CommandOutcome,
  { recordBytes }: Pick<EntryExecution, 'recordBytes'>,
): DeduplicationEntry {
  const { high, low, bytes } = hashOf(addressed);
  const { commandId } = addressed.request;
  return { commandId, high, low, bytes: FIXED_BYTES + bytes + recordBytes, outcome };
}
