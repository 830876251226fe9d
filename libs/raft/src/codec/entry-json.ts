import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { ConfChange, Entry } from '../core/index.js';

/** The JSON form of a log entry for transfer between processes, with `data` in base64. */
export interface JsonEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: Entry['kind'];
  readonly data: string;
  readonly change: ConfChange | null;
}

export const entryToJson = ({ index, term, kind, data, change }: Entry): JsonEntry => ({
  index,
  term,
  kind,
  change,
  data: Buffer.from(data.buffer, data.byteOffset, data.length).toString('base64'),
});

export const entryFromJson = (json: JsonEntry): Entry => ({
  index: asLogIndex(json.index),
  term: asRaftTerm(json.term),
  kind: json.kind,
  data: Buffer.from(json.data, 'base64'),
  change: json.change,
});

/**
 * A slice of an entry that does not fit into one message. `data` holds the bytes from `offset` on,
 * and `bytes` is the size of the whole entry's data.
 */
export interface JsonEntryPart extends JsonEntry {
  readonly offset: number;
  readonly bytes: number;
}

/** Returns at most `bytesMax` bytes of an entry's data, starting at `offset`. */
export const entryPartToJson = (entry: Entry, offset: number, bytesMax: number): JsonEntryPart => ({
  ...entryToJson({ ...entry, data: entry.data.subarray(offset, offset + bytesMax) }),
  offset,
  bytes: entry.data.length,
});

/** A reply with either whole entries or a part of one entry. */
export interface JsonEntriesReply {
  readonly entries?: readonly JsonEntry[] | undefined;
  readonly part?: JsonEntryPart | undefined;
}

/**
 * Requests entries with `ask`. If the reply holds a part of an entry, requests the remaining parts.
 * Returns the last reply and the whole entries, or null if a reply is missing or the parts do not
 * belong together.
 */
export async function requestWholeEntries<Reply extends JsonEntriesReply>(
  ask: (continuation: { readonly offset?: number }) => Promise<Reply | null>,
): Promise<{ readonly reply: Reply; readonly entries: readonly Entry[] } | null> {
  let reply = await ask({});
  const first = reply?.part;
  const slices: Uint8Array[] = [];
  for (let offset = 0; reply !== null; reply = await ask({ offset })) {
    const { part, entries = [] } = reply;
    if (first === undefined || part === undefined) {
      return { reply, entries: entries.map(entryFromJson) };
    }
    const entry = entryFromJson(part);
    const isSameEntry =
      part.index === first.index && part.term === first.term && part.bytes === first.bytes;
    if (!isSameEntry || part.offset !== offset || entry.data.length === 0) return null;
    slices.push(entry.data);
    offset += entry.data.length;
    if (offset > first.bytes) return null;
    if (offset === first.bytes) {
      return { reply, entries: [{ ...entry, data: Buffer.concat(slices) }] };
    }
  }
  return null;
}
