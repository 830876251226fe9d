import type { Shard, ShardMapData } from '../index.js';

/** Exclusive upper bound of a hash keyspace. */
export const HASH_KEYSPACE_END = 0x1_0000_0000;

type KeyspaceName = ShardMapData['keyspace'];
export type ShardBound = Shard['start'];

/** Returns true if `bound` has the right type and range for the keyspace. */
export function isValidShardBound(keyspace: KeyspaceName, bound: ShardBound): boolean {
  if (keyspace === 'range') return typeof bound === 'string';
  return (
    typeof bound === 'number' && Number.isInteger(bound) && bound >= 0 && bound <= HASH_KEYSPACE_END
  );
}

/** Compares two lower bounds of one keyspace. An empty string sorts before all others. */
export function compareShardBounds(left: ShardBound, right: ShardBound): number {
  if (typeof left === 'number' && typeof right === 'number') return left - right;
  return compareUtf8(String(left), String(right));
}

/** Returns true if the upper bound `end` is above `start`. An empty `end` means unbounded. */
export const isEndAfterStart = (end: ShardBound, start: ShardBound): boolean =>
  end === '' || compareShardBounds(start, end) < 0;

const firstBound = (keyspace: KeyspaceName): ShardBound => (keyspace === 'hash' ? 0 : '');
const lastBound = (keyspace: KeyspaceName): ShardBound =>
  keyspace === 'hash' ? HASH_KEYSPACE_END : '';

/**
 * Checks that shards, sorted by `start`, cover the keyspace without gaps or overlaps. Returns a
 * description of the first problem, or null if there is none.
 */
export function findShardGapOrOverlap(
  keyspace: KeyspaceName,
  shards: readonly Shard[],
): string | null {
  let expected: ShardBound = firstBound(keyspace);
  for (const [at, { shardId, start, end }] of shards.entries()) {
    if (!isValidShardBound(keyspace, start) || !isValidShardBound(keyspace, end)) {
      return `the bounds of ${shardId} do not belong to a ${keyspace} keyspace`;
    }
    if (!isEndAfterStart(end, start)) return `${shardId} ends at or before its start`;
    if (start !== expected) return describeGapOrOverlap(expected, start, shardId);
    if (end === '' && at < shards.length - 1) return `${shardId} overlaps what follows`;
    expected = end;
  }
  return expected === lastBound(keyspace)
    ? null
    : `there is a gap from ${quote(expected)} to the end of the keyspace`;
}

function describeGapOrOverlap(expected: ShardBound, start: ShardBound, shardId: string): string {
  return compareShardBounds(start, expected) < 0
    ? `${shardId} overlaps what lies before ${quote(expected)}`
    : `there is a gap from ${quote(expected)} to ${quote(start)}`;
}

const quote = (bound: ShardBound): string => JSON.stringify(bound);

/**
 * Compares two strings by their UTF-8 bytes without encoding them. This order differs from UTF-16
 * order only where a surrogate is compared with a code unit above the surrogates.
 */
export function compareUtf8(left: string, right: string): number {
  const length = Math.min(left.length, right.length);
  for (let at = 0; at < length; at += 1) {
    const a = left.charCodeAt(at);
    const b = right.charCodeAt(at);
    if (a !== b) return rank(a) - rank(b);
  }
  return left.length - right.length;
}

/**
 * Maps a UTF-16 code unit to a number that sorts in UTF-8 byte order. Surrogates encode the highest
 * code points, so they rank above all other code units.
 */
function rank(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800;
}
