import {
  commandIdOf,
  formatIsoTime,
  keyToJson,
  stringifyJsonCached,
  type AppliedEntry,
  type RecordChange,
  type StoredRecord,
} from '@metad/eventsourcing';
import { recordToJson } from '@metad/state-machine';
import type { EncodedEventRecord } from './local-record-reader.js';
import type { WatchRecordSource } from './watch-ports.js';

/**
 * The most recently encoded watch message for a record change. It is cached so that watchers with
 * equal filters can reuse the same bytes.
 */
interface SentMessage {
  readonly chain: string;
  readonly bytes: Uint8Array;
}

/**
 * A record change with its JSON encoding, which is shared by all watchers that receive the change.
 * The JSON is computed on first use, because on a follower most changes have no watcher.
 */
export class EncodedChange {
  sent: SentMessage | null = null;
  private encoded: Buffer | null = null;
  private brief: string | null = null;

  constructor(
    private readonly entry: AppliedEntry,
    readonly change: RecordChange,
    readonly position: string,
    private readonly records: Pick<WatchRecordSource, 'encodeEventRecord'>,
  ) {}

  /**
   * The change encoded as a JSON message, without the fields that depend on the watcher's filter,
   * such as `previous` and `left`.
   */
  get bytes(): Buffer {
    this.encoded ??= Buffer.from(this.text(true));
    return this.encoded;
  }

  /** The JSON fields of the change that a cache needs, without braces. */
  get briefFields(): string {
    if (this.brief !== null) return this.brief;
    const { before, after } = this.change;
    const record = after ?? before;
    const text = record && this.encodeRecord(record).text;
    this.brief =
      after === null && text !== null ? `"record":null,"before":${text}` : `"record":${text}`;
    return this.brief;
  }

  /** Number of bytes that this object holds. It grows as messages are encoded. */
  get bytesHeld(): number {
    return (this.encoded?.length ?? 0) + (this.sent?.bytes.length ?? 0) + (this.brief?.length ?? 0);
  }

  /**
   * The JSON message that is published on the NATS event feed. It omits the record's previous state
   * (`before`), which would double the encoding cost.
   */
  get plain(): string {
    return this.text(false);
  }

  /**
   * Returns the JSON message with extra fields appended. `chain` is the ASCII text that replaces
   * the closing brace, for example `,"more":true}`.
   */
  withChainFields(chain: string): Buffer {
    const { bytes } = this;
    // Omit the JSON object's closing brace, so that more fields can be appended.
    const open = bytes.length - 1;
    const message = Buffer.allocUnsafe(open + chain.length);
    bytes.copy(message, 0, 0, open);
    message.write(chain, open, 'latin1');
    return message;
  }

  /**
   * Encodes the change as JSON. Kind, namespace and event type are inserted without escaping,
   * because they cannot contain special characters.
   */
  private text(withBefore: boolean): string {
    const { entry, change } = this;
    const { type, kind, namespace, key, data, before, after } = change;
    const named = `"kind":"${kind}","namespace":"${namespace}","id":${keyToJson(key)}`;
    const what = `"type":"${type}","data":${stringifyJsonCached(data)}`;
    // Encode the record immediately after the event's data. The two are often the same object, in
    // which case the second encoding reuses the cached JSON text of the first.
    const record = after && this.encodeRecord(after);
    const previous = withBefore && before !== null ? this.encodeRecord(before) : null;
    const was = previous === null ? '' : `,"before":${previous.text}`;
    const computed =
      (record?.computed ?? previous?.computed)
        ? `,"computed":${JSON.stringify({ record: record?.computed, before: previous?.computed })}`
        : '';
    const when = `"position":"${this.position}","time":"${formatIsoTime(entry.time)}"`;
    const origin = change.origin ? `,${JSON.stringify(change.origin).slice(1, -1)}` : '';
    return `{"event":"change",${named},${what}${was},"record":${record?.text ?? 'null'}${computed},${when},${this.senderFields()}${origin}}`;
  }

  private senderFields(): string {
    const { entry, change } = this;
    if (change.isErased) return '"commandId":null,"actor":null,"erased":true';
    const actor = entry.actor === null ? 'null' : JSON.stringify(entry.actor);
    const id = commandIdOf(change, entry);
    const commandId = id === null ? 'null' : `"${id}"`;
    const proof = entry.provedBy === null ? '' : `,"provedBy":${JSON.stringify(entry.provedBy)}`;
    const reason = entry.reason === null ? '' : `,"reason":${JSON.stringify(entry.reason)}`;
    return `"commandId":${commandId},"actor":${actor}${proof}${reason}`;
  }

  /** An erased record gets no defaults and no computed fields, which it may never have had. */
  private encodeRecord(record: StoredRecord): EncodedEventRecord {
    return this.change.isErased
      ? { text: recordToJson(record) }
      : this.records.encodeEventRecord(record);
  }
}
