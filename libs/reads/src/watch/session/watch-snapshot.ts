import { formatIsoTime, type StoredRecord } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { partitionsForFilter, recordMatchesFilter } from '@metad/kinds/queries';
import type { ErasureTracker } from '../erasure-tracker.js';
import type { BaseHorizon, WatchMessageEncoder } from '../watch-message-encoder.js';
import type { WatchedLog, WatchPartitionStatusSource, WatchRecordSource } from '../watch-ports.js';
import type { Watcher } from './watcher.js';

/**
 * A snapshot yields the event loop after this much work, which takes about a millisecond. Work is
 * counted in characters of JSON, with a fixed amount for each examined record and each message.
 */
const workPerSlice = 256 * 1024;
const workPerRecord = 256;
const workPerMessage = 256;

/** An upper bound on the bytes of a message outside its records and its position. */
const envelopeBytes = 64;
/** The same for the further fields of a message of a base. */
const baseEnvelopeBytes = 64;
/** The UTF-8 encoding of one UTF-16 code unit has at most three bytes. */
const bytesPerCharMax = 3;

interface SnapshotSources {
  readonly source: WatchedLog;
  readonly records: WatchPartitionStatusSource & WatchRecordSource;
  readonly erasures: ErasureTracker;
  readonly messages: WatchMessageEncoder;
}

/**
 * Sends every record that matches the filter, and then the position from which the watch continues.
 * Each partition is captured at one index, and its records stay in memory until they are sent.
 * `onCaptured` is called as soon as the watcher has its position in a partition.
 */
export async function sendWatchSnapshot(
  watcher: Watcher,
  { source, records, messages }: SnapshotSources,
  onCaptured: (partition: PartitionId) => void,
): Promise<void> {
  const { filter } = watcher;
  // Defaults that change during the snapshot must differ from these, so they are read first.
  const defaults = filter.listedKinds ? records.describeDefaults(filter.listedKinds) : undefined;
  const reached = new Map<PartitionId, LogIndex>();
  const sender = new SnapshotSender(watcher, messages);
  const hasWantedId = ({ key }: Pick<StoredRecord, 'key'>): boolean =>
    filter.id === null || key === filter.id;
  for (const partition of partitionsForFilter(filter, records)) {
    const image = await source.currentRecords(
      partition,
      filter.namespace,
      filter.listedKinds ?? filter.kind,
    );
    if (!watcher.ended) {
      watcher.behind.set(partition, { cursor: image.index, previous: image.index });
      onCaptured(partition);
    }
    sender.beginPartition(messages.position(partition, image.index));
    if (image.unparsedRecords !== undefined) {
      // This loop is synchronous between pauses, because a promise per record would dominate its cost.
      for (const record of image.unparsedRecords) {
        if (sender.mustPause) await sender.pause();
        if (watcher.ended) return;
        if (hasWantedId(record))
          sender.add(records.matchingBodyText(record, filter), record.value.length);
        else sender.add(null, 0);
      }
    } else {
      for await (const record of image.records) {
        if (sender.mustPause) await sender.pause();
        if (watcher.ended) return;
        const matches = hasWantedId(record) && recordMatchesFilter(filter, record);
        const body = matches ? records.bodyText(record) : null;
        sender.add(body, body?.length ?? 0);
      }
    }
    if (watcher.ended) return;
    sender.flush();
    reached.set(partition, image.index);
  }
  const position = messages.positions(reached);
  watcher.send(messages.snapshotEnd(position, watcher.flushAndCount(), undefined, defaults), true);
}

/**
 * Like `sendWatchSnapshot`, with the records at each partition's base. Those records may be older than
 * their kind's declaration, so they are presented like the records of events.
 */
export async function sendWatchBase(
  watcher: Watcher,
  { source, records, erasures, messages }: SnapshotSources,
  onCaptured: (partition: PartitionId) => void,
): Promise<void> {
  const { filter } = watcher;
  const scope = { namespace: filter.namespace, kind: filter.listedKinds ?? filter.kind };
  const reached = new Map<PartitionId, number>();
  const horizons: BaseHorizon[] = [];
  const sender = new SnapshotSender(watcher, messages);
  for (const partition of partitionsForFilter(filter, records)) {
    const image = await source.atOldestSnapshot(partition, scope);
    if (watcher.ended) return image?.close?.();
    const index = image?.index ?? 0;
    watcher.behind.set(partition, { cursor: index, previous: index });
    onCaptured(partition);
    reached.set(partition, index);
    if (image === null) continue;
    const position = messages.position(partition, index);
    const time = formatIsoTime(image.time);
    horizons.push({ position, time });
    const erased = await erasures.erasedAfter(partition, index).catch((error: unknown) => {
      image.close?.();
      throw error;
    });
    sender.beginPartition(position, time);
    for await (const record of image.records) {
      if (sender.mustPause) await sender.pause();
      if (watcher.ended) return;
      if (watcher.selector.selectsBaseRecord(record, index, erased)) {
        const { text, computed } = records.encodeEventRecord(record);
        sender.add(text, text.length, JSON.stringify(computed ? { record: computed } : null));
      } else sender.add(null, 0);
    }
    sender.flush();
  }
  const position = messages.positions(reached);
  watcher.send(messages.snapshotEnd(position, watcher.flushAndCount(), horizons), true);
}

/** Packs the records of a snapshot into messages, and determines when the snapshot must pause. */
class SnapshotSender {
  private bodies: string[] = [];
  private computed: string[] = [];
  private chars = 0;
  private charsMax = 0;
  private position = '';
  /** The time of the partition's base, or undefined in a snapshot of the current records. */
  private time: string | undefined;
  private work = 0;

  constructor(
    private readonly watcher: Watcher,
    private readonly messages: WatchMessageEncoder,
  ) {}

  get mustPause(): boolean {
    return this.work >= workPerSlice || !this.watcher.hasRoom;
  }

  /** Waits until the consumer has room and other work on the event loop has run. */
  async pause(): Promise<void> {
    await this.watcher.untilRoom();
    if (this.work < workPerSlice) return;
    this.work = 0;
    await new Promise(setImmediate);
  }

  beginPartition(position: string, time?: string): void {
    this.position = position;
    this.time = time;
    const envelope = envelopeBytes + (time === undefined ? 0 : baseEnvelopeBytes);
    this.charsMax = (this.watcher.batchBytesMax - envelope - position.length) / bytesPerCharMax;
  }

  /**
   * Counts an examined record of `examinedChars` characters. `body` is null if it does not match.
   * A record of a base also has `computed`; see `WatchMessageEncoder.base`.
   */
  add(body: string | null, examinedChars: number, computed?: string): void {
    this.work += workPerRecord + examinedChars;
    if (body === null) return;
    const chars =
      body.length + ','.length + (computed === undefined ? 0 : computed.length + ','.length);
    if (this.chars + chars > this.charsMax) this.flush();
    this.bodies.push(body);
    if (computed !== undefined) this.computed.push(computed);
    this.chars += chars;
    if (this.chars >= this.charsMax) this.flush();
  }

  flush(): void {
    if (this.bodies.length === 0) return;
    const { bodies, computed, position, time, messages } = this;
    this.watcher.send(
      time === undefined
        ? messages.snapshot(bodies, position)
        : messages.base(bodies, computed, { position, time }),
    );
    this.work += workPerMessage;
    this.bodies = [];
    this.computed = [];
    this.chars = 0;
  }
}
