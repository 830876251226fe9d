import type { LogIndex, PartitionId } from '@metad/foundation';
import { partitionsForFilter, recordMatchesFilter } from '@metad/kinds/queries';
import type { WatchMessageEncoder } from '../watch-message-encoder.js';
import type { WatchPartitionStatusSource, WatchRecordSource } from '../watch-ports.js';
import type { Watcher } from './watcher.js';

/** A snapshot yields the event loop after it has sent or examined this many records. */
const sentPerSlice = 500;
const examinedPerSlice = 10_000;

/**
 * Sends every record that matches the filter, and then the position from which the watch continues.
 * Each partition is captured at one index, and its records stay in memory until they are sent.
 * `onCaptured` is called as soon as the watcher has its position in a partition.
 */
export async function sendWatchSnapshot(
  watcher: Watcher,
  partitions: WatchPartitionStatusSource,
  records: WatchRecordSource,
  messages: WatchMessageEncoder,
  onCaptured: (partition: PartitionId) => void,
): Promise<void> {
  const { filter } = watcher;
  const reached = new Map<PartitionId, LogIndex>();
  let examined = 0;
  for (const partition of partitionsForFilter(filter, partitions)) {
    const image = await records.capture(partition, filter.namespace, filter.kind);
    if (!watcher.ended) {
      watcher.behind.set(partition, { cursor: image.index, previous: image.index });
      onCaptured(partition);
    }
    for await (const record of image.records) {
      examined += 1;
      if (examined % examinedPerSlice === 0) await turn();
      if (watcher.ended) return;
      if (filter.id !== null && record.key !== filter.id) continue;
      if (!recordMatchesFilter(filter, record)) continue;
      if (!watcher.hasRoom) await watcher.untilRoom();
      watcher.send(messages.snapshot(record, partition, image.index));
      if (watcher.messages % sentPerSlice === 0) await turn();
    }
    if (watcher.ended) return;
    reached.set(partition, image.index);
  }
  watcher.send(messages.snapshotEnd(messages.positions(reached), watcher.messages), true);
}

/** Yields the event loop, so that other work can run while a snapshot is sent. */
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
