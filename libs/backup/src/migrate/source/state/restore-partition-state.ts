/*
 * The snapshot of a user partition consists of lines of JSON with binary data between them:
 *
 *     header
 *     N  the number of records, and their kinds and namespaces; then blocks of records
 *     C  the number of remembered commands; then a row for each, oldest first
 *     O  the size and the details of an outcome; one line for each of the newest commands
 *     E  the counts again, and the digest of the records
 */
import { RecordSetDigest } from '@metad/eventsourcing';
import { parseJson } from '@metad/foundation';
import type { Rejection } from '../rules/decision.js';
import type {
  SourceEvent,
  SourceOutcome,
  SourceRecord,
  SourceRememberedCommand,
  SourceSettings,
  SourceValue,
} from '../source-types.js';
import { ByteCursor } from '../storage/byte-cursor.js';
import type { Snapshot } from '../storage/snapshot-file.js';
import { BRIEF_REJECTION_MESSAGE } from './command-memory.js';
import { hashRecord, PartitionState } from './partition-state.js';

/** The only format that release 0.1 wrote. */
const FORMAT = 4;
const FLAG_ACCEPTED = 1;
const FLAG_CHANGED = 2;
const REASON_SHIFT = 2;

interface Header {
  readonly format: number;
  readonly index: number;
  readonly time: number;
  readonly leaseTerm: number;
  readonly leasesStartedAt: number;
  readonly horizon: number;
  readonly settings: SourceSettings;
}

interface OutcomeDetails {
  readonly events?: readonly SourceEvent[];
  readonly rejection?: Rejection;
  /** Lacks the fields that follow from the command's row and its last event. */
  readonly record: Partial<SourceRecord> | null;
}

type Name = Pick<SourceRecord, 'kind' | 'namespace'>;
type Reason = readonly [code: string, rule: string];

export function restorePartitionState({ index, term, body }: Snapshot): PartitionState {
  const cursor = new ByteCursor(body);
  const header = readLine(cursor) as Header;
  if (header.format !== FORMAT || header.index !== index) {
    throw new Error(`the snapshot has format ${header.format} and index ${header.index}`);
  }
  const state = new PartitionState();
  state.index = index;
  state.term = term;
  state.time = header.time;
  state.settings = header.settings;
  state.leaseRestart = { term: header.leaseTerm, time: header.leasesStartedAt };
  state.commandMemory.horizon = header.horizon;
  const digest = restoreRecords(state, cursor);
  const commands = restoreCommands(state, cursor);
  const footer = readLine(cursor, 'E') as { records: number; commands: number; digest: string };
  const hasAll = footer.records === state.recordCount && footer.commands === commands;
  if (hasAll && footer.digest === digest && cursor.remaining === 0) return state;
  throw new Error('the contents of the snapshot do not match its footer');
}

function readLine(cursor: ByteCursor, tag = ''): unknown {
  const line = cursor.until('\n');
  if (!line.startsWith(tag)) throw new Error(`section ${tag} of the snapshot is missing`);
  return parseJson(line.slice(tag.length));
}

function readNullable(cursor: ByteCursor): number | null {
  const value = cursor.f64();
  return value === -1 ? null : value;
}

/** Returns the digest of the restored records. */
function restoreRecords(state: PartitionState, cursor: ByteCursor): string {
  const { count, names } = readLine(cursor, 'N') as { count: number; names: Name[] };
  const digest = new RecordSetDigest();
  while (state.recordCount < count) {
    const recordsInBlock = cursor.u32();
    const block = new ByteCursor(cursor.bytes(cursor.u32()));
    for (let at = 0; at < recordsInBlock; at += 1) {
      const record = readRecord(block, names);
      state.put(record, record);
      digest.add(hashRecord(record));
    }
  }
  return digest.toString();
}

function readRecord(block: ByteCursor, names: readonly Name[]): SourceRecord {
  const { kind, namespace } = names[block.u32()] as Name;
  const length = block.u32();
  const expiresAt = readNullable(block);
  const cursor = new ByteCursor(block.bytes(length));
  const [version, fence, index] = [cursor.f64(), readNullable(cursor), cursor.f64()];
  const [createdAt, updatedAt, keyBytes] = [cursor.f64(), cursor.f64(), cursor.u16()];
  cursor.skip(2); // The flags only say whether the key and the value are ASCII.
  const key = cursor.bytes(keyBytes).toString();
  const value = parseJson(cursor.bytes(cursor.remaining).toString()) as SourceValue;
  return { kind, namespace, key, version, fence, value, createdAt, updatedAt, index, expiresAt };
}

/** Returns the number of restored commands. */
function restoreCommands({ commandMemory }: PartitionState, cursor: ByteCursor): number {
  const { count, full, reasons } = readLine(cursor, 'C') as {
    count: number;
    full: number;
    reasons: Reason[];
  };
  const rows = Array.from({ length: count }, () => readCommandRow(cursor, reasons));
  for (const row of rows.slice(0, count - full)) {
    commandMemory.add({ ...row, outcome: { ...row.outcome, brief: true } }, 0);
  }
  for (const row of rows.slice(count - full)) {
    const bytes = Number(cursor.until(' ').slice('O'.length));
    const outcome = withDetails(row.outcome, readLine(cursor) as OutcomeDetails);
    commandMemory.add({ ...row, outcome }, bytes);
  }
  return count;
}

function readCommandRow(cursor: ByteCursor, reasons: readonly Reason[]): SourceRememberedCommand {
  // The UUID is stored as four little-endian words.
  const digits = Buffer.from(cursor.bytes(16)).swap32().toString('hex');
  const commandId = digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  return {
    commandId,
    high: cursor.i32(),
    low: cursor.i32(),
    outcome: readOutcome(cursor, reasons),
  };
}

function readOutcome(cursor: ByteCursor, reasons: readonly Reason[]): SourceOutcome {
  const [index, time, version] = [cursor.f64(), cursor.f64(), cursor.f64()];
  const [fence, flags] = [readNullable(cursor), cursor.u16()];
  if ((flags & FLAG_ACCEPTED) !== 0) {
    const changed = (flags & FLAG_CHANGED) !== 0;
    return { accepted: true, changed, version, fence, index, time, events: [], record: null };
  }
  const [code, rule] = reasons[flags >> REASON_SHIFT] as Reason;
  const rejection = { code, rule, message: BRIEF_REJECTION_MESSAGE };
  return { accepted: false, index, time, rejection, record: null };
}

function withDetails(outcome: SourceOutcome, details: OutcomeDetails): SourceOutcome {
  const { events = [] } = details;
  const implied = {
    version: outcome.accepted ? outcome.version : 0,
    fence: outcome.accepted ? outcome.fence : null,
    value: events.at(-1)?.data,
    updatedAt: outcome.time,
    index: outcome.index,
    expiresAt: null,
  };
  const record = details.record && ({ ...implied, ...details.record } as SourceRecord);
  if (outcome.accepted) return { ...outcome, events, record };
  return { ...outcome, rejection: details.rejection ?? outcome.rejection, record };
}
