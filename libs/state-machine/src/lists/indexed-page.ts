import type { EqualityList } from '@metad/kinds/queries';
import { recordToJson, unparsedRecordToJson } from '../record-text.js';
import type { RecordStore } from '../records/record-store.js';
import type { KeyBytes } from '../records/stored-record.js';
import { compareRecordKeys, countLeading, decodeKey, encodeKey } from './key-order.js';
import type { RowCursor } from './list-index.js';
import { PageWriter } from './page-writer.js';

export interface IndexedPageRequest {
  readonly namespace: string;
  /** The key of the last record of the previous page. */
  readonly after: string | null;
  readonly limit: number;
  readonly bytesMax: number;
  /** True if every stored value equals its listed data, so that no value needs to be parsed. */
  readonly isStoredAsListed: boolean;
}

export interface IndexedPage {
  /** The items as a JSON array. */
  readonly json: string;
  /** The key of the last item if another page follows, and otherwise null. */
  readonly lastKey: string | null;
}

/** The next record of one partition. */
interface Head {
  readonly records: RecordStore;
  readonly cursor: RowCursor;
  readonly row: number;
  readonly key: KeyBytes;
}

/** Merges a page from the indexes of several partitions. Returns null unless each has a complete one. */
export function readIndexedPage(
  stores: readonly RecordStore[],
  list: EqualityList,
  { namespace, after, limit, bytesMax, isStoredAsListed }: IndexedPageRequest,
): IndexedPage | null {
  const afterKey = after === null ? null : encodeKey(after);
  /** The lowest key comes last. */
  const heads: Head[] = [];
  for (const records of stores) {
    const index = records.lists.find(list.field);
    if (index?.isComplete !== true) return null;
    addHead(heads, records, index.rowsAfter(namespace, list.value, afterKey));
  }
  const writer = new PageWriter({ kind: list.field.kind, namespace }, bytesMax);
  let last: KeyBytes | null = null;
  for (let count = 0; count < limit && heads.length > 0; count += 1) {
    const head = heads.at(-1) as Head;
    const fits = isStoredAsListed ? addStored(writer, head) : addParsed(writer, head, list);
    if (!fits) break;
    last = head.key;
    heads.pop();
    addHead(heads, head.records, head.cursor);
  }
  return { json: writer.json, lastKey: last && heads.length > 0 ? decodeKey(last) : null };
}

function addHead(heads: Head[], records: RecordStore, cursor: RowCursor): void {
  const row = cursor.next();
  if (row < 0) return;
  const head = { records, cursor, row, key: records.keyAt(row) };
  const place = countLeading(heads, ({ key }) => compareRecordKeys(key, head.key) > 0);
  if (place === heads.length) heads.push(head);
  else heads.splice(place, 0, head);
}

function addStored(writer: PageWriter, { records, row }: Head): boolean {
  const plain = records.plainAt(row);
  if (plain !== null) return writer.addPlain(plain);
  return writer.addText(unparsedRecordToJson(records.leases.shown(records.unparsedAt(row))));
}

function addParsed(writer: PageWriter, { records, row }: Head, list: EqualityList): boolean {
  const record = records.leases.shown(records.recordAt(row));
  return writer.addText(recordToJson({ ...record, value: list.toListedData(record.value) }));
}
