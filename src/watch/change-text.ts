import {
  formatIsoTime,
  jsonText,
  type AppliedEntry,
  type RecordChange,
} from '@metad/eventsourcing';
import type { WatchedRecords } from './watch-ports.js';

/** A message as it was sent last: watchers with equal filters get the same bytes. */
interface SentMessage {
  readonly previous: number;
  readonly more: boolean;
  readonly bytes: Uint8Array;
}

/**
 * A change as clients see it: made when the first of them needs it, once, however many there are.
 * Most changes of a node that does not lead are needed by nobody.
 */
export class ChangeText {
  sent: SentMessage | null = null;
  private encoded: Buffer | null = null;

  constructor(
    private readonly entry: AppliedEntry,
    readonly change: RecordChange,
    readonly position: string,
    private readonly records: Pick<WatchedRecords, 'bodyText'>,
  ) {}

  /** The whole message of somebody who does not ask for a chain. */
  get bytes(): Buffer {
    this.encoded ??= Buffer.from(this.text(true));
    return this.encoded;
  }

  /** What it costs to keep: grows as messages are made from it. */
  get bytesHeld(): number {
    return (this.encoded?.length ?? 0) + (this.sent?.bytes.length ?? 0);
  }

  /** For plain subscribers: without `before`, which costs as much as all the rest. */
  get plain(): string {
    return this.text(false);
  }

  /** The message with more fields: `chain` is ASCII, from the comma before the first to the end. */
  continuedBy(chain: string): Buffer {
    const { bytes } = this;
    const open = bytes.length - 1; // Without the closing brace.
    const message = Buffer.allocUnsafe(open + chain.length);
    bytes.copy(message, 0, 0, open);
    message.write(chain, open, 'latin1');
    return message;
  }

  /** Kinds, namespaces and types are names that need no escapes; all else is the client's. */
  private text(withBefore: boolean): string {
    const { entry, change, records } = this;
    const { type, data, kind, namespace, key, before, after } = change;
    const named = `"kind":"${kind}","namespace":"${namespace}","id":${JSON.stringify(key)}`;
    const what = `"type":"${type}","data":${jsonText(data)}`;
    // First what follows from the event: it shares the text of its data.
    const record = after === null ? 'null' : records.bodyText(after);
    const was = withBefore && before !== null ? `,"before":${records.bodyText(before)}` : '';
    const actor = entry.actor === null ? 'null' : JSON.stringify(entry.actor);
    const commandId = entry.commandId === null ? 'null' : `"${entry.commandId}"`;
    const when = `"position":"${this.position}","time":"${formatIsoTime(entry.time)}"`;
    const proof = entry.provedBy === null ? '' : `,"provedBy":${JSON.stringify(entry.provedBy)}`;
    const whose = `"commandId":${commandId},"actor":${actor}${proof}`;
    return `{"event":"change",${named},${what}${was},"record":${record},${when},${whose}}`;
  }
}
