import type { Shard, ShardMapData } from '../../index.js';

/** Exclusive upper bound of a hash keyspace. */
export const HASH_END = 0x1_0000_0000;

type KeyspaceName = ShardMapData['keyspace'];
export type Bound = Shard['start'];

/** Returns true if `bound` has the right type and range for the keyspace. */
export function isBoundOf(keyspace: KeyspaceName, bound: Bound): boolean {
  if (keyspace === 'range') return typeof bound === 'string';
  return typeof bound === 'number' && Number.isInteger(bound) && bound >= 0 && bound <= HASH_END;
}

/** Compares two lower bounds of one keyspace. An empty string sorts before all others. */
export function compareBounds(left: Bound, right: Bound): number {
  if (typeof left === 'number' && typeof right === 'number') return left - right;
  return compareUtf8(String(left), String(right));
}

/** Returns true if the upper bound `end` is above `start`. An empty `end` means unbounded. */
export const isAbove = (end: Bound, start: Bound): boolean =>
  end === '' || compareBounds(start, end) < 0;

const firstBound = (keyspace: KeyspaceName): Bound => (keyspace === 'hash' ? 0 : '');
const lastBound = (keyspace: KeyspaceName): Bound => (keyspace === 'hash' ? HASH_END : '');

/**
 * Checks that shards, sorted by `start`, cover the keyspace without gaps or overlaps. Returns a
 * description of the first problem, or null if there is none.
 */
export function findFault(keyspace: KeyspaceName, shards: readonly Shard[]): string | null {
  let expected: Bound = firstBound(keyspace);
  for (const [at, { shardId, start, end }] of shards.entries()) {
    if (!isBoundOf(keyspace, start) || !isBoundOf(keyspace, end)) {
      return `the bounds of ${shardId} do not belong to a ${keyspace} keyspace`;
    }
    if (!isAbove(end, start)) return `${shardId} ends at or before its start`;
    if (start !== expected) return faultAt(expected, start, shardId);
    if (end === '' && at < shards.length - 1) return `${shardId} overlaps what follows`;
    expected = end;
  }
  return expected === lastBound(keyspace)
    ? null
    : `there is a gap from ${quote(expected)} to the end of the keyspace`;
}

function faultAt(expected: Bound, start: Bound, shardId: string): string {
  return compareBounds(start, expected) < 0
    ? `${shardId} overlaps what lies before ${quote(expected)}`
    : `there is a gap from ${quote(expected)} to ${quote(start)}`;
}

const quote = (bound: Bound): string => JSON.stringify(bound);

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

/** Moves the surrogates, which encode the highest code points, above all other units. */
function rank(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800;
}
