/** Answers `GetHistory` from the applied entries, as a node does from its history table. */
import type { RecordBody } from '@metad/contract';
import {
  commandIdOf,
  formatIsoTime,
  type AppliedEntry,
  type RecordChange,
  type StoredRecord,
} from '@metad/eventsourcing';
import type { KindDeclaration } from '@metad/kinds';
import { HISTORY_START_EVENT_TYPE, type CursorKey } from '@metad/kinds/queries';
import { presentPastRecord } from '@metad/kinds/rules';
import { toApiRecordBody } from '@metad/state-machine';
import type { MemoryPartitions } from './memory-partitions.js';

interface PastChange {
  readonly entry: AppliedEntry;
  readonly change: RecordChange;
  readonly step: number;
}

interface HistoryRow {
  readonly key: readonly CursorKey[];
  readonly item: Readonly<Record<string, unknown>>;
}

/** Returns one row for each change of the records with this id, in any namespace. */
export function listHistory(partitions: MemoryPartitions, kind: string, id: string): HistoryRow[] {
  const declaration = partitions.now.declarations.find((one) => one.kind === kind);
  return partitions.partitions().flatMap((partition) => {
    const past = findChanges(partitions.after(partition), kind, id);
    const horizon = partitions.machine(partition).horizonIndex();
    return past.flatMap(({ entry, change, step }, at) => {
      const { namespace, after } = change;
      const next = past.slice(at + 1).find((one) => one.change.namespace === namespace)?.entry;
      const isTrimmed = entry.index <= horizon;
      if (isTrimmed && (after === null || (next !== undefined && next.index <= horizon))) return [];
      const item = {
        kind,
        namespace,
        id,
        record: after && toPastRecordBody(after, declaration),
        partition,
        index: entry.index,
        validFrom: formatIsoTime(entry.time),
        validTo: next === undefined ? null : formatIsoTime(next.time),
        ...(isTrimmed ? { type: HISTORY_START_EVENT_TYPE, data: {} } : describe(change, entry)),
      };
      return { key: [namespace, id, partition, entry.index, isTrimmed ? 0 : step], item };
    });
  });
}

/** Returns the changes that no later entry has erased. */
function findChanges(entries: readonly AppliedEntry[], kind: string, id: string): PastChange[] {
  let past: PastChange[] = [];
  for (const entry of entries) {
    const { erased } = entry;
    if (erased && (erased.kind === undefined || (erased.kind === kind && erased.key === id)))
      past = past.filter(({ change }) => change.namespace !== erased.namespace);
    const changes = entry.changes.filter((change) => change.kind === kind && change.key === id);
    past.push(...changes.map((change, step) => ({ entry, change, step })));
  }
  return past;
}

function toPastRecordBody(record: StoredRecord, kind: KindDeclaration | undefined): RecordBody {
  const body = toApiRecordBody(record);
  return kind === undefined ? body : { ...body, data: presentPastRecord(kind, body.data) };
}

function describe(change: RecordChange, entry: AppliedEntry): Record<string, unknown> {
  const { command, actor, provedBy, reason } = entry;
  const sender = { command, commandId: commandIdOf(change, entry), actor, provedBy, reason };
  const known = Object.entries(sender).filter(([, value]) => value !== null);
  return { type: change.type, data: change.data, ...Object.fromEntries(known), ...change.origin };
}
