import {
  formatMultiPartitionPosition,
  formatLogPosition,
  type ModelQuestion,
  type KindDefaults,
} from '@metad/contract';
import {
  formatIsoTime,
  type AppliedEntry,
  type ErasureScope,
  type RecordChange,
} from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import { changeLeavesFilter, type WatchFilter } from '@metad/kinds/queries';
import type { PositionCompacted } from '../entries/event-source.js';
import { horizonDetails } from '../entries/horizon-details.js';
import { BatchEntry } from './change-batch.js';
import { EncodedChange } from './encoded-change.js';
import type { LocalRecordReader } from './local-record-reader.js';
import {
  EncodedChangeCache,
  type EncodedChangeCacheLimits,
} from './session/encoded-change-cache.js';

/**
 * Encodes the messages of a watch.
 *
 * Each change message has a `previous` position: that of the last matching event in the same
 * partition, or the position at which the watch started. A consumer that has seen everything up to
 * `previous` has missed nothing. If a log entry has several matching events, all but the last carry
 * `more: true`, because the entry's position is complete only after the last one. All but the first
 * carry an `ordinal`, which reveals a loss within the entry.
 */
export class WatchMessageEncoder {
  private readonly kept: EncodedChangeCache;

  constructor(
    private readonly records: Pick<LocalRecordReader, 'encodeEventRecord' | 'incarnation'>,
    limits?: EncodedChangeCacheLimits,
  ) {
    this.kept = new EncodedChangeCache(limits);
  }

  position(partition: PartitionId, index: number): string {
    return formatLogPosition(this.records.incarnation(), partition, index);
  }

  positions(indexes: Iterable<readonly [PartitionId, number]>): string {
    return formatMultiPartitionPosition(this.records.incarnation(), indexes);
  }

  /**
   * Returns the JSON encoding of a record change for watchers that are up to date. The encoding is
   * not cached for later, because all those watchers receive the change at the same moment.
   */
  liveText(entry: AppliedEntry, change: RecordChange): EncodedChange {
    return new EncodedChange(
      entry,
      change,
      this.position(entry.partition, entry.index),
      this.records,
    );
  }

  /**
   * Returns a change's cached encoding for lagging watchers, which may need it at different times.
   */
  cachedText(entry: AppliedEntry, change: RecordChange): EncodedChange {
    const known = this.kept.of(change);
    if (known !== undefined) return known;
    const text = this.liveText(entry, change);
    this.kept.add(text);
    return text;
  }

  /** Clears the cache of encoded changes once no watcher lags, so that its memory can be freed. */
  clearCache(): void {
    this.kept.clear();
  }

  /** Prepares an erasure, or the events of one log entry that match a filter, for any number of watchers. */
  entry(
    entry: AppliedEntry,
    texts: readonly EncodedChange[],
    filter: WatchFilter,
    previous: number,
  ): EncodedEntry {
    if (entry.erased !== undefined) {
      const erasure = [this.erasure(entry, entry.erased, previous)];
      return { asMessages: () => erasure };
    }
    let messages: Uint8Array[] | undefined;
    let batchEntry: BatchEntry | undefined;
    return {
      asMessages: () => (messages ??= this.changes(entry, texts, filter, previous)),
      asBatchEntry: () => (batchEntry ??= this.batchEntry(entry, texts, filter, previous)),
    };
  }

  /** Encodes the events of one log entry that match a filter. */
  changes(
    { partition, index }: AppliedEntry,
    texts: readonly EncodedChange[],
    filter: WatchFilter,
    previous: number,
  ): Uint8Array[] {
    return texts.map((text, ordinal) => {
      let chain = `,"previous":"${this.position(partition, ordinal === 0 ? previous : index)}"`;
      if (ordinal > 0) chain += `,"ordinal":${ordinal}`;
      if (ordinal < texts.length - 1) chain += ',"more":true';
      if (changeLeavesFilter(filter, text.change)) chain += ',"left":true';
      if (text.sent?.chain !== chain) {
        text.sent = { chain, bytes: text.withChainFields(`${chain}}`) };
        this.kept.updateSize(text);
      }
      return text.sent.bytes;
    });
  }

  /**
   * Encodes a message with one or more records of a snapshot, given as JSON. A single record is not
   * wrapped in a batch, so that asking for batches never makes a record too large for the broker.
   */
  snapshot(bodies: readonly string[], position: string): Uint8Array {
    return Buffer.from(`{"event":${snapshotContent(bodies)},"position":"${position}"}`);
  }

  /**
   * Like `snapshot`, for the records of a base. `computed` has the JSON of each record's field of that
   * name, which is `null` if the record needs none.
   */
  base(
    bodies: readonly string[],
    computed: readonly string[],
    { position, time }: BaseHorizon,
  ): Uint8Array {
    const values = bodies.length === 1 ? computed.join() : `[${computed.join()}]`;
    const lacked = computed.every((text) => text === 'null') ? '' : `,"computed":${values}`;
    const place = `"position":"${position}","horizon":"${time}"`;
    return Buffer.from(`{"event":${snapshotContent(bodies)}${lacked},${place}}`);
  }

  /** Only the end of a base has `horizons`. */
  snapshotEnd(
    position: string,
    messages: number,
    horizons?: readonly BaseHorizon[],
    defaults?: KindDefaults,
  ): Uint8Array {
    return encode({ event: 'snapshot-end', position, messages, horizons, defaults });
  }

  /**
   * Encodes a watch's progress message. `messages` is the number of messages sent earlier on the
   * watch, which lets the client detect lost messages. `behind` says that the node has applied
   * entries that the watch has yet to read. `staleMs` is null while the node is current.
   */
  progress(
    position: string,
    messages: number,
    behind: boolean,
    staleMs: number | null,
    purpose?: ProgressPurpose,
  ): Uint8Array {
    return encode({
      event: 'progress',
      position,
      messages,
      ...(behind && { behind }),
      ...(staleMs !== null && { staleMs }),
      ...purpose,
    });
  }

  /**
   * Encodes a reset message. `available` is the position from which a new watch can resume without
   * a gap, or null if this node cannot name one. If the watch fell behind a retention horizon, the
   * message also names the partition and its horizon.
   */
  reset(reason: WatchResetReason, available: string | null, cause?: PositionCompacted): Uint8Array {
    const details = cause?.horizon && {
      partition: cause.partition,
      horizon: horizonDetails(cause.horizon),
    };
    return encode({ event: 'reset', reason, available, ...details });
  }

  private erasure(
    { partition, index, time }: AppliedEntry,
    { namespace, kind, key }: ErasureScope,
    previous: number,
  ): Uint8Array {
    return encode({
      event: 'erasure',
      namespace,
      kind: kind ?? null,
      id: key ?? null,
      position: this.position(partition, index),
      previous: this.position(partition, previous),
      time: formatIsoTime(time),
    });
  }

  private batchEntry(
    { partition, index }: AppliedEntry,
    texts: readonly EncodedChange[],
    filter: WatchFilter,
    previous: number,
  ): BatchEntry {
    const changes = texts.map((text) => {
      const { briefFields, change } = text;
      this.kept.updateSize(text);
      return `{${briefFields}${changeLeavesFilter(filter, change) ? ',"left":true' : ''}}`;
    });
    const [from, to] = [this.position(partition, previous), this.position(partition, index)];
    return new BatchEntry(partition, from, to, changes.join());
  }
}

/** The matching events of one log entry. Each form is encoded when it is first needed. */
export interface EncodedEntry {
  asMessages(): readonly Uint8Array[];
  /** Absent for an erasure, which is always a message of its own. */
  asBatchEntry?(): BatchEntry;
}

/** The base of a partition whose log lacks its start. `time` is in ISO 8601 format. */
export interface BaseHorizon {
  readonly position: string;
  readonly time: string;
}

/** The field of a progress message that answers a `confirm`, or that asks a named reader or a read model. */
export type ProgressPurpose =
  | { readonly confirmed: string }
  | { readonly report: true }
  | { readonly ask: ModelQuestion };

/**
 * The reason why a watch ended. After SLOW_CONSUMER, NODE_STOPPING or CONNECTION_LOST, the
 * consumer can resume from its last position. After MESSAGE_TOO_LARGE, it can do so once the broker's
 * `max_payload` has been raised, and after PARTITION_UNAVAILABLE once a replica of each watched
 * partition answers. After FILTER_INVALID, the filter is rejected until its field exists again. After the
 * other reasons the consumer must start from a snapshot.
 */
export type WatchResetReason =
  | 'SLOW_CONSUMER'
  | 'NODE_STOPPING'
  | 'CONNECTION_LOST'
  | 'MESSAGE_TOO_LARGE'
  | 'PARTITION_UNAVAILABLE'
  | 'POSITION_COMPACTED'
  | 'FILTER_INVALID'
  | 'DEFAULTS_CHANGED'
  | 'INCARNATION_CHANGED';

const snapshotContent = (bodies: readonly string[]): string =>
  bodies.length === 1
    ? `"snapshot","record":${bodies.join()}`
    : `"snapshot-batch","records":[${bodies.join()}]`;

const encode = (body: object): Uint8Array => Buffer.from(JSON.stringify(body));
