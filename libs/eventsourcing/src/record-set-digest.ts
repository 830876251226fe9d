import { hashContentWithNulls } from './content-hash.js';
import type { ContentHash } from './content-hash.js';
import type { StoredRecord } from './record.js';

/**
 * Hashes a record for inclusion in a digest (a checksum over a set of records). Lease expiry times
 * are excluded, because a renewal changes them without creating a new record version.
 */
export function recordHash(record: StoredRecord): ContentHash {
  const { kind, namespace, key, version, ownership, value, createdAt, updatedAt, index } = record;
  const about: unknown[] = [kind, namespace, key, version, createdAt, updatedAt, index, value];
  if (ownership !== null) about.push(ownership.owner, ownership.fence, ownership.lease?.ttlMs);
  // Records below feature level 3 have no null properties, so hashing nulls keeps their digests.
  return hashContentWithNulls(about);
}

type HashHalves = Pick<ContentHash, 'high' | 'low'>;

/**
 * A checksum over a set of records, computed as the sum of their hashes, so it does not depend on
 * order. Adding or removing a record takes constant time. Comparing digests at the same log index
 * shows whether two replicas, or a replica and its SQL tables, hold the same records.
 */
export class RecordSetDigest {
  private high = 0;
  private low = 0;

  add(hash: HashHalves): void {
    this.high = (this.high + hash.high) | 0;
    this.low = (this.low + hash.low) | 0;
  }

  subtract(hash: HashHalves): void {
    this.high = (this.high - hash.high) | 0;
    this.low = (this.low - hash.low) | 0;
  }

  /**
   * Adds another digest to this one, giving the digest of the union of two disjoint record sets.
   */
  merge(other: RecordSetDigest): void {
    this.high = (this.high + other.high) | 0;
    this.low = (this.low + other.low) | 0;
  }

  /** Formats the digest as 16 hexadecimal digits. */
  toString(): string {
    return hex(this.high) + hex(this.low);
  }

  /** Parses a digest from the 16 hexadecimal digits that `toString` returns. */
  static parse(text: string): RecordSetDigest {
    const digest = new RecordSetDigest();
    digest.high = Number.parseInt(text.slice(0, 8), 16) | 0;
    digest.low = Number.parseInt(text.slice(8), 16) | 0;
    return digest;
  }
}

const hex = (word: number): string => (word >>> 0).toString(16).padStart(8, '0');
