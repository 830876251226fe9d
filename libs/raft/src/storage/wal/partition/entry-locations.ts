import type { Entry } from '../../../core/index.js';
import type { FileSystem } from '../../file-system-port.js';
import type { LogEntryFileLocations } from '../../log-port.js';
import { RecordReader } from '../record-reader.js';
import { Segments } from '../segments.js';
import { RecordLocationIndex, RecordLocation } from './record-location-index.js';
import { SegmentUsageTracker } from './segment-usage-tracker.js';

/**
 * Reads log entries from the given disk locations, one log record at a time. A worker thread may
 * call this function while another thread writes to the log. Throws `LogCorruption` if a record is
 * damaged or its segment file has been recycled.
 */
export function* readEntriesAtLocations(
  { directory, salt, partition, records }: LogEntryFileLocations,
  fileSystem: FileSystem,
): Generator<readonly Entry[]> {
  const segments = new Segments(fileSystem, directory, 0, salt);
  const reader = new RecordReader(segments);
  const slots = new RecordLocationIndex(new SegmentUsageTracker());
  slots.adopt(records);
  const slot = new RecordLocation();
  const known = new Set<number>();
  try {
    for (let at = 0; at < slots.count; at += 1) {
      slots.get(at, slot);
      const { segment: sequence } = slot;
      if (!known.has(sequence)) {
        const file = fileSystem.open(segments.pathOf(sequence), 'read');
        segments.adopt({ sequence, file, end: file.size() });
        known.add(sequence);
      }
      // Yield only the record's first `count` entries. Any later entries in the record have been
      // truncated from the log.
      yield reader.entriesAt(slot, partition).slice(0, slot.count);
    }
  } finally {
    for (const { file } of segments.all()) file.close();
  }
}
