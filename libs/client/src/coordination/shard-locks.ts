/**
 * The names of the lock records behind shard workers. The records of one shard map are in the group
 * that has the map's name. Workers in other languages must use the same names.
 */
import { createHash } from 'node:crypto';
import { DEFAULT_API_LIMITS } from '@metad/contract';
import type { Shard } from '@metad/kinds';
import { describeKey, type LockKey } from './lease.js';

const membershipPrefix = 'worker:';
const refusalPrefix = 'refusal:';

/** Returns the key of the lock that the assigner of a map holds. */
export const assignerKeyOf = (map: string): LockKey => ({ group: map, name: 'assigner' });

/** Returns the key of the lock that a worker holds for as long as it accepts shards. */
export const membershipKeyOf = (map: string, instance: string): LockKey => ({
  group: map,
  name: `${membershipPrefix}${instance}`,
});

/** Returns the instance id in the name of a membership lock, or null for any other lock. */
export const instanceOfMembership = (name: string): string | null =>
  name.startsWith(membershipPrefix) ? name.slice(membershipPrefix.length) : null;

/** Returns the key of a shard's claim. A shard id that is too long for a key is hashed. */
export function claimKeyOf(map: string, shardId: string): LockKey {
  const key = { group: map, name: `shard:${shardId}` };
  const fits = Buffer.byteLength(describeKey(key)) <= DEFAULT_API_LIMITS.keyBytesMax;
  return fits ? key : { group: map, name: `shard#${digestOf(shardId)}` };
}

/** Returns true if a lock's name is the name of a shard's claim. */
export const isClaimName = (name: string): boolean => /^shard[:#]/.test(name);

/** Returns the key of the lock that a worker holds for as long as it refuses a shard. */
export const refusalKeyOf = (map: string, instance: string, shardId: string): LockKey => ({
  group: map,
  name: `${refusalPrefix}${digestOf(`${instance}/${shardId}`)}`,
});

export const isRefusalName = (name: string): boolean => name.startsWith(refusalPrefix);

/** Returns the digest by which a claim states the keys that its owner serves. */
export const boundsDigestOf = ({ start, end }: Shard): string =>
  digestOf(JSON.stringify([start, end]));

/**
 * Returns the label of a lock's owner. The tag is the service in a membership, the digest of the
 * shard's bounds in a claim, and the digest of the shard's id in a refusal.
 */
export const ownerLabelOf = (instance: string, tag: string): string => `${instance}/${tag}`;

/** Returns the tag from an owner's name of the form `<instance>/<tag>#<random suffix>`. */
export const tagOfOwner = (owner: string): string =>
  owner.slice(owner.indexOf('/') + 1, owner.lastIndexOf('#'));

export const instanceOfOwner = (owner: string): string => owner.slice(0, owner.indexOf('/'));

export const digestOf = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 32);
