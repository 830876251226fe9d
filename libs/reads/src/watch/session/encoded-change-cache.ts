import type { RecordChange } from '@metad/eventsourcing';
import type { EncodedChange } from '../encoded-change.js';

export interface EncodedChangeCacheLimits {
  readonly textsMax: number;
  /**
   * Maximum total size of the cached JSON messages. Actual memory use is about 50% higher, because
   * the cache also retains the change objects.
   */
  readonly bytesMax: number;
}

/**
 * The default cache limits. A limit on the number of changes is not enough, because one change can
 * hold three 64 KiB records and is cached in two encodings.
 */
const defaultLimits: EncodedChangeCacheLimits = { textsMax: 4_096, bytesMax: 16 * 1024 * 1024 };

interface CacheEntry {
  readonly text: EncodedChange;
  bytes: number;
}

/**
 * Caches the encoded changes that lagging watchers need, so that each is encoded only once. At the
 * size limit the oldest are evicted, and they are encoded again on demand.
 */
export class EncodedChangeCache {
  private readonly kept = new Map<RecordChange, CacheEntry>();
  private bytes = 0;

  constructor(private readonly limits: EncodedChangeCacheLimits = defaultLimits) {}

  of(change: RecordChange): EncodedChange | undefined {
    return this.kept.get(change)?.text;
  }

  add(text: EncodedChange): void {
    const bytes = text.bytesHeld;
    this.kept.set(text.change, { text, bytes });
    this.bytes += bytes;
    this.shrink();
  }

  /**
   * Updates the cache's byte count after another message was encoded for a change. Does nothing if
   * the change is not in the cache.
   */
  updateSize(text: EncodedChange): void {
    const kept = this.kept.get(text.change);
    if (kept?.text !== text) return;
    const bytes = text.bytesHeld;
    this.bytes += bytes - kept.bytes;
    kept.bytes = bytes;
    this.shrink();
  }

  clear(): void {
    this.kept.clear();
    this.bytes = 0;
  }

  private shrink(): void {
    const { textsMax, bytesMax } = this.limits;
    for (const [change, { bytes }] of this.kept) {
      if (this.kept.size <= textsMax && this.bytes <= bytesMax) return;
      this.kept.delete(change);
      this.bytes -= bytes;
    }
  }
}
