import { constants, deflateRawSync, inflateRawSync } from 'node:zlib';
import type { AppliedEntry } from '@metad/eventsourcing';
import { parseJson, type LogIndex } from '@metad/foundation';

/** The length of text at which the newest entries are compressed into a block. */
const blockLength = 32 * 1024;

interface Block {
  /** The index of the block's last entry. */
  readonly end: LogIndex;
  readonly compressed: Uint8Array;
}

/**
 * Consecutive applied entries of one partition: those after `start`, up to `end`. Each is a line of
 * JSON, as between nodes. All but the newest lines are compressed and kept outside the heap.
 */
export class EntryQueue {
  end: LogIndex;
  private readonly blocks: Block[] = [];
  private blockBytes = 0;
  private newestLines = '';

  constructor(private start: LogIndex) {
    this.end = start;
  }

  get bytes(): number {
    return this.blockBytes + this.newestLines.length;
  }

  /** Returns true if the entry after `index` is in the queue, or is the next to be added. */
  continuesFrom(index: LogIndex): boolean {
    return this.start <= index && index <= this.end;
  }

  /** Adds the entry that follows `end`. */
  push(entry: AppliedEntry): void {
    this.newestLines += `${JSON.stringify(entry)}\n`;
    this.end = entry.index;
    if (this.newestLines.length < blockLength) return;
    // The result is copied, because zlib returns a slice of a larger buffer.
    const compressed = new Uint8Array(
      deflateRawSync(this.newestLines, { level: constants.Z_BEST_SPEED }),
    );
    this.blocks.push({ end: this.end, compressed });
    this.blockBytes += compressed.length;
    this.newestLines = '';
  }

  /** Returns up to `entriesMax` entries after `after`, or null if the first is not in the queue. */
  read(after: LogIndex, entriesMax: number): AppliedEntry[] | null {
    if (after < this.start || after >= this.end) return null;
    const block = this.blocks.find(({ end }) => end > after);
    const text = block ? inflateRawSync(block.compressed).toString() : this.newestLines;
    const remaining = (block ?? this).end - after;
    const lines = text.trimEnd().split('\n').slice(-remaining);
    return lines.slice(0, entriesMax).map((line) => parseJson(line) as AppliedEntry);
  }

  /** Frees the blocks that have no entry after `index`. */
  discardThrough(index: number): void {
    for (let [block] = this.blocks; block && block.end <= index; [block] = this.blocks) {
      this.blocks.shift();
      this.blockBytes -= block.compressed.length;
      this.start = block.end;
    }
    if (index < this.end) return;
    this.newestLines = '';
    this.start = this.end;
  }
}
