/**
 * Standard size of an off-heap memory chunk. A store starts with smaller chunks and grows to this
 * size.
 */
export const MEMORY_CHUNK_BYTES = 64 * 1024;
const CHUNK_BYTES_MIN = 1_024;
/**
 * Maximum number of released memory chunks that are kept for reuse. A small number is enough,
 * because releases and allocations usually alternate.
 */
const SPARE_MAX = 2;

/**
 * A block of memory outside the JavaScript heap. No other thread uses it. It is a
 * `SharedArrayBuffer` only because V8 counts ordinary buffers as external memory, and would start
 * garbage collections that could not free these long-lived blocks.
 */
export class OffHeapChunk {
  readonly bytes: Buffer;
  readonly view: DataView;
  readonly words: Uint32Array;
  /**
   * Offset of the first unused byte. Maintained only for memory chunks that are filled from start
   * to end.
   */
  end = 0;
  /** Number of bytes in this chunk that belong to current records. Only `RecordHeap` updates it. */
  live = 0;
  /**
   * Reference count of this memory chunk: one for the data structure that writes to it, plus one
   * for each snapshot that is still reading it.
   */
  holders = 1;

  constructor(size: number) {
    const memory = new SharedArrayBuffer(size);
    this.bytes = Buffer.from(memory);
    this.view = new DataView(memory);
    this.words = new Uint32Array(memory, 0, size >>> 2);
  }
}

/** Memory chunks that a snapshot is reading. They are not reused until `release` is called. */
export interface SnapshotPinnedMemoryChunks {
  readonly chunks: readonly (OffHeapChunk | null)[];
  release(): void;
}

/** Allocates off-heap chunks and reuses released chunks of the standard size. */
export class ChunkPool {
  private readonly spare: OffHeapChunk[] = [];

  constructor(private readonly size = MEMORY_CHUNK_BYTES) {}

  take(size = this.size): OffHeapChunk {
    return (size === this.size && this.spare.pop()) || new OffHeapChunk(size);
  }

  /**
   * Returns a memory chunk of at least `needed` bytes. The chunk is normally twice as large as the
   * previous chunk (`before`), up to the pool's standard size.
   */
  next(before: OffHeapChunk | null, needed: number): OffHeapChunk {
    const usual = before ? Math.min(before.bytes.length * 2, this.size) : CHUNK_BYTES_MIN;
    return this.take(Math.max(usual, needed));
  }

  hold(chunks: readonly (OffHeapChunk | null)[]): SnapshotPinnedMemoryChunks {
    const held = [...chunks];
    for (const chunk of held) if (chunk) chunk.holders += 1;
    return {
      chunks: held,
      release: () => {
        for (const chunk of held.splice(0)) if (chunk) this.release(chunk);
      },
    };
  }

  release(chunk: OffHeapChunk): void {
    chunk.holders -= 1;
    if (chunk.holders > 0 || chunk.bytes.length !== this.size) return;
    if (this.spare.length >= SPARE_MAX) return;
    chunk.end = 0;
    chunk.live = 0;
    chunk.holders = 1;
    this.spare.push(chunk);
  }
}
