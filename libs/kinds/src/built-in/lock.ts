import { defineKind } from '../declaration.js';

/**
 * Declares the kind behind locks, elections and shard claims. A record exists only while its lock
 * is held.
 *
 * Every server has this kind. Its names begin with an underscore, which the names of other kinds,
 * commands, events and SQL views cannot. Watches, searches and exports include locks only when they
 * name the kind.
 */
export const lockKindDeclaration = defineKind({
  kind: '_lock',
  about: 'Held locks, elections and shard claims',
  key: ['group', 'name'],
  // A group shares its partition key with the shard map of the same name, so that one batch can
  // check the fence of a lock and change the map.
  partitionKey: 'shard-maps/{namespace}/{group}',
  fields: {},
  owner: true,
  commands: { _AcquireLock: 'rule', _ReleaseLock: 'rule' },
  events: {
    _LockAcquired: 'claim',
    _LockTtlChanged: 'renew',
    _LockReleased: 'delete',
    _LockExpired: 'expire',
  },
});

/** Returns true if `kind` is the name of the kind that stores locks. */
export const isLockKind = (kind: unknown): boolean => kind === lockKindDeclaration.kind;

export type ReleaseLockCommandData = {
  readonly group: string;
  readonly name: string;
  readonly owner: string;
};

export type AcquireLockCommandData = ReleaseLockCommandData & { readonly ttlMs: number };
