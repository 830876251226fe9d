import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import {
  asLogIndex,
  asLogTime,
  asPartitionId,
  asRaftTerm,
  seededRandom,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import { nodeNameOfRecord, tenantOf } from '../peers/metad/client.js';
import { benchRecords, namespace } from '../peers/metad/records.js';

const PUTS_PER_MS = 5;

/**
 * The applied entries from which a leader writes rows under the load `commands@256`.
 * Each record is put once, and then records are put at random.
 */
export class AppliedPuts {
  readonly partition = asPartitionId(1);
  readonly records = 10_000;
  private readonly log: AppliedEntry[] = [];

  constructor(count: number) {
    const { partition, records, log } = this;
    const random = seededRandom(7);
    const current = new Map<number, StoredRecord | null>();
    for (let put = 0; put < count; put += 1) {
      const record = put < records ? put : random.below(records);
      const index = asLogIndex(put + 1);
      const entry = entryOf(put, record, { partition, index }, current.get(record) ?? null);
      current.set(record, entry.changes[0]!.after);
      log.push(entry);
    }
  }

  async read(_: PartitionId, after: LogIndex, entriesMax: number): Promise<AppliedEntry[]> {
    return this.log.slice(after, after + entriesMax);
  }
}

/** Returns a copy with the strings and object layout that a state machine gets by parsing JSON. */
const parsed = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;

function entryOf(
  put: number,
  record: number,
  { partition, index }: Pick<AppliedEntry, 'partition' | 'index'>,
  stored: StoredRecord | null,
): AppliedEntry {
  const time = asLogTime(1_800_000_000_000 + Math.floor(put / PUTS_PER_MS));
  const hex = time.toString(16).padStart(12, '0');
  const [tenantId, resourceId] = [tenantOf(record), `r${record}`];
  const value = put.toString(36).padStart(16, '0').padEnd(256, 'v');
  const { commandId, data } = parsed({
    commandId: `${hex.slice(0, 8)}-${hex.slice(8)}-7000-8000-${String(put).padStart(12, '0')}`,
    data: benchRecords.item.data(tenantId, resourceId, nodeNameOfRecord(record), value),
  });
  const [kind, key, version] = ['item', `${tenantId}/${resourceId}`, index];
  const before = stored && { ...stored, value: parsed(stored.value) };
  const after: StoredRecord = {
    kind,
    namespace,
    key,
    version,
    value: data,
    ownership: null,
    lease: null,
    createdAt: before?.createdAt ?? time,
    updatedAt: time,
    index,
  };
  return {
    partition,
    index,
    term: asRaftTerm(1),
    time,
    commandId,
    command: benchRecords.item.put,
    actor: null,
    provedBy: null,
    reason: null,
    changes: [{ type: 'ItemChanged', kind, namespace, key, version, data, before, after }],
    prolonged: [],
    rejected: null,
  };
}
