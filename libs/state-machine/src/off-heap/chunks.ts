/** The size of chunks whose content has no size of its own; the first ones are smaller. */
export const CHUNK_BYTES = 64 * 1024;
const CHUNK_BYTES_MIN = 1_024;
/** Chunks kept for what is written next: as many as leave before others come. */
const SPARE_MAX = 2;

/**
 * Memory that the garbage collector does not visit. It is shared memory, though nobody shares it,
 * because V8 does not count that towards the bytes outside of its heap that provoke collections: no
 * collection could free it.
 */
export class Chunk {
  readonly bytes: Buffer;
  readonly view: DataView;
  readonly words: Uint32Array;
  /** So much of it is written, where one run of bytes follows another. */
  end = 0;
  /** Bytes that are still wanted, where somebody counts them. */
  live = 0;
  /** Who writes, and images that have not been released. */
  holders = 1;

  constructor(size: number) {
    const memory = new SharedArrayBuffer(size);
    this.bytes = Buffer.from(memory);
    this.view = new DataView(memory);
    this.words = new Uint32Array(memory, 0, size >>> 2);
  }
}

/** Chunks that stay as they are until they are released. */
export interface HeldChunks {
  readonly chunks: readonly (Chunk | null)[];
  release(): void;
}

/** Gives chunks, and takes those of full size back to be used again. */
export class ChunkPool {
  private readonly spare: Chunk[] = [];

  constructor(private readonly size = CHUNK_BYTES) {}

  take(size = this.size): Chunk {
    return (size === this.size && this.spare.pop()) || new Chunk(size);
  }

  /** One with room for `needed` bytes, to follow `before`. */
  next(before: Chunk | null, needed: number): Chunk {
    const usual = before ? Math.min(before.bytes.length * 2, this.size) : CHUNK_BYTES_MIN;
    return this.take(Math.max(usual, needed));
  }

  hold(chunks: readonly (Chunk | null)[]): HeldChunks {
    const held = [...chunks];
    for (const chunk of held) if (chunk) chunk.holders += 1;
    return {
      chunks: held,
      release: () => {
        for (const chunk of held.splice(0)) if (chunk) this.letGo(chunk);
      },
    };
  }

  letGo(chunk: Chunk): void {
    chunk.holders -= 1;
    if (chunk.holders > 0 || chunk.bytes.length !== this.size) return;
    if (this.spare.length >= SPARE_MAX) return;
    chunk.end = 0;
    chunk.live = 0;
    chunk.holders = 1;
    this.spare.push(chunk);
  }
}
