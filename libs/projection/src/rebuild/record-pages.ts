import type { StoredRecord } from '@metad/eventsourcing';

/** Records that are in this node's memory, or that another node sends while they are read. */
export type RecordStream = Iterable<StoredRecord> | AsyncIterable<StoredRecord>;

const pageRecordsMax = 256;

/** Yields records in pages, so that records in memory are read without one promise per record. */
export async function* recordPages(records: RecordStream): AsyncGenerator<Iterable<StoredRecord>> {
  if (Symbol.iterator in records) {
    yield records;
    return;
  }
  let page: StoredRecord[] = [];
  for await (const record of records) {
    if (page.push(record) < pageRecordsMax) continue;
    yield page;
    page = [];
  }
  yield page;
}

/** Receives all records that another node sends. Records in memory are returned unchanged. */
export async function receiveRecords(records: RecordStream): Promise<Iterable<StoredRecord>> {
  if (Symbol.iterator in records) return records;
  const received: StoredRecord[] = [];
  for await (const record of records) received.push(record);
  return received;
}
