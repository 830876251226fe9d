import type { Clock } from '@metad/foundation';
import type { CacheFile, SavedCache } from './cache-file.js';
import { WatchCursor } from './watch-cursor.js';
import type { CacheMessage } from './watch-types.js';

/** The delays before a save: after a change, and after only the position has advanced. */
const changeDelayMs = 1_000;
const progressDelayMs = 60_000;
/** A save writes all records, so it is followed by a pause of this multiple of its duration. */
const pauseFactor = 10;

/**
 * Saves a cache in the background. The saver follows the messages that the cache has applied,
 * because the watch's own position also covers the messages that are still buffered.
 */
export class CacheSaver {
  private readonly cursor = new WatchCursor();
  private savedPosition: string;
  private isWithinEntry = false;
  private scheduled: { readonly at: number; readonly cancel: () => void } | null = null;
  private pausedUntil = -Infinity;
  private saving: Promise<void> | null = null;
  private isClosed = false;

  /** `capture` returns null while the cache is loading a snapshot. */
  constructor(
    private readonly file: CacheFile,
    savedPosition: string | undefined,
    private readonly clock: Clock,
    private readonly capture: () => Omit<SavedCache, 'position'> | null,
    private readonly onError: (error: Error) => void,
  ) {
    this.savedPosition = savedPosition ?? '';
  }

  recordApplied(message: CacheMessage): void {
    switch (message.event) {
      case 'snapshot':
        return;
      case 'restart':
        this.savedPosition = '';
        this.isWithinEntry = false;
        return this.cursor.forget();
      case 'snapshot-end':
        this.cursor.reach(message.position);
        return this.schedule(0);
      case 'change':
        this.isWithinEntry = message.more === true;
        if (!this.isWithinEntry) this.cursor.reach(message.position);
        return this.schedule(changeDelayMs);
      case 'change-batch':
        this.isWithinEntry = false;
        for (const { position } of message.runs) this.cursor.reach(position);
        return this.schedule(changeDelayMs);
      case 'progress':
        this.cursor.reach(message.position);
        return this.schedule(this.savedPosition === '' ? 0 : progressDelayMs);
    }
  }

  /** Saves what has not been saved yet. Never rejects. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.scheduled?.cancel();
    await this.saving;
    await this.save();
  }

  private schedule(delayMs: number): void {
    const now = this.clock.monotonic();
    const at = Math.max(now + delayMs, this.pausedUntil);
    if (this.isClosed || (this.scheduled?.at ?? Infinity) <= at) return;
    this.scheduled?.cancel();
    const cancel = this.clock.after(Math.ceil(at - now), () => {
      this.scheduled = null;
      if (this.saving !== null || this.clock.monotonic() < this.pausedUntil)
        return this.schedule(changeDelayMs);
      this.saving = this.save().finally(() => (this.saving = null));
    });
    this.scheduled = { at, cancel };
  }

  private async save(): Promise<void> {
    const position = this.cursor.position();
    if (this.isWithinEntry || position === this.savedPosition) return;
    const content = this.capture();
    if (content === null) return;
    const startedAt = this.clock.monotonic();
    this.savedPosition = position;
    let pauseMs = 0;
    try {
      await this.file.write({ ...content, position });
    } catch (cause) {
      this.savedPosition = '';
      pauseMs = progressDelayMs;
      const message = `failed to save the cache to ${this.file.path}: ${(cause as Error).message}`;
      this.onError(new Error(message, { cause }));
    }
    const now = this.clock.monotonic();
    this.pausedUntil = now + Math.max(pauseMs, pauseFactor * (now - startedAt));
  }
}
