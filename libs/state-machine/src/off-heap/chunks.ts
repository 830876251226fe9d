/** Default size of an off-heap chunk. The first chunks of a store are smaller. */
export const CHUNK_BYTES = 64 * 1024;
const CHUNK_BYTES_MIN = 1_024;
/** Maximum number of released chunks kept for reuse. Few are released between two allocations. */
const SPARE_MAX = 2;

/**
 * A block of memory that the garbage collector does not scan. It uses a `SharedArrayBuffer`,
 * although no other thread shares it, because V8 does not count shared memory towards the external
 * memory that triggers collections. No collection could free this memory anyway.
 */
export class OffHeapChunk {
  readonly bytes: Buffer;
  readonly view: DataView;
  readonly words: Uint32Array;
  /** Number of bytes written so far, for chunks that are filled sequentially. */
  end = 0;
  /** Number of bytes still in use. Only the record heap maintains this count. */
  live = 0;
  /** Reference count: one for the chunk's writer, plus one for each unreleased snapshot. */
  holders = 1;

  constructor(size: number) {
    const memory = new SharedArrayBuffer(size);
    this.bytes = Buffer.from(memory);
    this.view = new DataView(memory);
    this.words = new Uint32Array(memory, 0, size >>> 2);
  }
}

/** Pinned chunks, which are not reused until `release` is called. */
export interface PinnedChunks {
  readonly chunks: readonly (OffHeapChunk | null)[];
  release(): void;
}

/** Allocates off-heap chunks and reuses released chunks of the standard size. */
export class ChunkPool {
  private readonly spare: OffHeapChunk[] = [];

  constructor(private readonly size = CHUNK_BYTES) {}

  take(size = this.size): OffHeapChunk {
    return (size === this.size && this.spare.pop()) || new OffHeapChunk(size);
  }

  /** Returns a chunk of at least `needed` bytes. Sizes double from `before` up to the standard. */
  next(before: OffHeapChunk | null, needed: number): OffHeapChunk {
    const usual = before ? Math.min(before.bytes.length * 2, this.size) : CHUNK_BYTES_MIN;
    return this.take(Math.max(usual, needed));
  }

  hold(chunks: readonly (OffHeapChunk | null)[]): PinnedChunks {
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
