// Applies the log entries of a load as a follower does. The deduplication table discards full
// results, but is not yet so full that it evicts commands. Snapshots are not included.
import { asLogIndex, asLogTime, asPartitionId, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS, diffAppliedKinds } from '@metad/kinds/rules';
import type { Entry } from '@metad/raft';
import {
  decideKindCommand,
  encodeCommandLogEntry,
  encodeJsonLogEntry,
  FEATURE_LEVELS,
  PartitionStateMachine,
  type ApplyResult,
  type LogEntryHeaderFields,
} from '@metad/state-machine';
import { EntryRing } from '../../src/events/entry-ring.js';
import { namespace } from '../peers/metad/records.js';
import { loadToExecute } from './loads.js';
import { PREPARED_OPERATIONS, reportProgress } from './operation-counts.js';

const COMMANDS_PER_MS = 20;
const START_TIME = 1_800_000_000_000;

const load = loadToExecute();
let lastIndex = 0;
let appliedCount = 0;
const elapsedMsAt = (sequence: number): number => Math.floor(sequence / COMMANDS_PER_MS);

// The ring keeps the newest applied entries alive, as on a node whose readers keep up.
const ring = new EntryRing(
  undefined,
  () => false,
  () => elapsedMsAt(appliedCount),
);

const machine = new PartitionStateMachine({
  partition: asPartitionId(1),
  registry: BUILT_IN_KINDS,
  hashSeed: 1,
  sink: (entry) => ring.push(entry, 2_048),
});

function stampAt(sequence: number): LogEntryHeaderFields {
  const monotonic = elapsedMsAt(sequence);
  return { time: asLogTime(START_TIME + monotonic), monotonic, level: FEATURE_LEVELS.length };
}

function append(bytes: Uint8Array): Entry {
  // A follower receives the bytes as a plain array, not as a `Buffer`.
  const data = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  lastIndex += 1;
  return { index: asLogIndex(lastIndex), term: asRaftTerm(1), kind: 'command', data, change: null };
}

function declareKind(written: Record<string, unknown>): void {
  const before = machine.kinds;
  const after = decideKindCommand(before, { type: 'ApplyKind', written });
  const data = encodeJsonLogEntry('kinds', stampAt(0), diffAppliedKinds(before, after));
  machine.apply(append(data), undefined);
}

function prepareWrite(sequence: number): Entry {
  const stamp = stampAt(sequence);
  const hex = stamp.time.toString(16).padStart(12, '0');
  const counter = (sequence % COMMANDS_PER_MS).toString(16).padStart(3, '0');
  const commandId = `${hex.slice(0, 8)}-${hex.slice(8)}-7${counter}-8c3e-5f1a9b07d2e4`;
  const { request } = load.writeAt(sequence);
  const { command } = request;
  const body = Buffer.from(JSON.stringify({ commandId, namespace, ...request }));
  const bytes = encodeCommandLogEntry({ namespace, command, isGathered: true, body, ...stamp });
  return append(bytes);
}

function execute(entry: Entry): void {
  const { outcome, duplicate } = machine.apply(entry, undefined) as ApplyResult;
  appliedCount += 1;
  if (outcome.accepted && outcome.changed && !duplicate) return;
  throw new Error(`entry ${entry.index} changed no record: ${JSON.stringify(outcome)}`);
}

for (const kind of load.kinds) declareKind(kind);
for (let at = 0; at < load.inserts; at += 1) execute(prepareWrite(at));
const entries = Array.from({ length: PREPARED_OPERATIONS }, (_, at) =>
  prepareWrite(load.inserts + at),
);
for (const entry of entries) {
  execute(entry);
  reportProgress(appliedCount - load.inserts);
}
console.log(`digest ${machine.digest()}`);
