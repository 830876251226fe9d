import { crc32 } from 'node:zlib';
import { identityKey, type RecordIdentity } from './base-rows.js';

const MAPS = 64;
const CHUNK_BYTES = 1024 * 1024;

/**
 * The start rows of a partition's records at the horizon, and which of them one trim has written.
 *
 * A million parsed records would stop the node for several hundred milliseconds in each full garbage
 * collection, and so would the growth of a single `Map`. The texts are therefore kept in buffers, and
 * the keys in several maps.
 */
export class StartRows {
  private readonly places = Array.from({ length: MAPS }, () => new Map<string, number>());
  private readonly chunks: Buffer[] = [];
  private readonly starts: number[] = [];
  private readonly ends: number[] = [];
  private readonly isVisited: boolean[] = [];

  add(identity: RecordIdentity, text: string): void {
    const key = identityKey(identity);
    this.mapOf(key).set(key, this.chunks.length);
    const bytes = Buffer.byteLength(text);
    const last = this.chunks.at(-1);
    const used = this.ends.at(-1) ?? 0;
    const fits = last !== undefined && used + bytes <= last.length;
    const chunk = fits ? last : Buffer.allocUnsafeSlow(Math.max(bytes, CHUNK_BYTES));
    const start = fits ? used : 0;
    this.chunks.push(chunk);
    this.starts.push(start);
    this.ends.push(start + chunk.write(text, start));
    this.isVisited.push(false);
  }

  /** Returns null if the record has no start row. */
  get(identity: RecordIdentity): string | null {
    const place = this.placeOf(identity);
    if (place === undefined) return null;
    return (this.chunks[place] as Buffer).toString('utf8', this.starts[place], this.ends[place]);
  }

  /** Returns false if the record has a start row, and this method has already been called for it. */
  isFirstVisit(identity: RecordIdentity): boolean {
    const place = this.placeOf(identity);
    if (place === undefined) return true;
    if (this.isVisited[place] === true) return false;
    return (this.isVisited[place] = true);
  }

  private placeOf(identity: RecordIdentity): number | undefined {
    const key = identityKey(identity);
    return this.mapOf(key).get(key);
  }

  private mapOf(key: string): Map<string, number> {
    return this.places[crc32(key) % MAPS] as Map<string, number>;
  }
}
