import type { CommandReply as NestedCommandReply, RecordBody } from '@metad/contract';
import type { Route, Shard } from '@metad/kinds';

// The types that let programs of release 0.1 compile. That release had no `data` in a record:
// the fields of the kind were at the top level.

type Labels = Readonly<Record<string, string>>;

/**
 * Adds `Fields` to `Base` for reading, without requiring them in an object that a program builds,
 * such as a record in a test. Each field becomes an index signature that matches its name. Optional
 * properties would not do, because reading one always gives a type that includes `undefined`.
 */
export type WithGetters<Base, Fields> = Base & {
  readonly [Name in keyof Fields & string as `${Name}${string}` & `${string}${Name}`]: Fields[Name];
};

/**
 * The type of a value that the client returns. Unlike `WithGetters`, it keeps `undefined` out of the
 * fields' types under `noUncheckedIndexedAccess` too. The exported record types do not use it,
 * because an interface cannot extend a union.
 */
export type Received<Base, Fields> = (Base & Fields) | WithGetters<Base, Fields>;

/** The type of a record that a cache returns, also if the program names the cache's record type. */
export type Cached<R extends RecordBody> =
  | R
  | (R & {
      readonly [Name in keyof R['data'] as Name extends keyof R ? Name : never]: R['data'][Name];
    });

/** A record of any kind. Reading a field of `data` from the top level is deprecated. */
export type AnyRecord = RecordBody & Readonly<Record<string, unknown>>;

/** The reply to an accepted command. */
export interface CommandReply extends NestedCommandReply {
  readonly record: AnyRecord | null;
}

export type FlatTenantFields = {
  /** @deprecated Use `data.tenantId`. */
  readonly tenantId: string;
  /** @deprecated Use `data.cell`. */
  readonly cell: string;
  /** @deprecated Use `data.node`. */
  readonly node?: string;
  /** @deprecated Use `data.tier`. */
  readonly tier?: string;
  /** @deprecated Use `data.labels`. */
  readonly labels: Labels;
};

export type FlatResourceFields = {
  /** @deprecated Use `data.tenantId`. */
  readonly tenantId: string;
  /** @deprecated Use `data.resourceId`. */
  readonly resourceId: string;
  /** @deprecated Use `data.node`. */
  readonly node: string;
  /** @deprecated Use `data.labels`. */
  readonly labels: Labels;
  /** @deprecated Only a cluster with `METAD_FORM=flat` sends the owner's TTL. Use `ownedUntil`. */
  readonly ttlMs?: number;
};

export type FlatInstanceFields = {
  /** @deprecated Use `data.service`. */
  readonly service: string;
  /** @deprecated Use `data.instanceId`. */
  readonly instanceId: string;
  /** @deprecated Use `data.address`. */
  readonly address: string;
  /** @deprecated Use `data.port`. */
  readonly port: number;
  /** @deprecated Use `data.zone`. */
  readonly zone?: string;
  /** @deprecated Use `data.tags`. */
  readonly tags: readonly string[];
  /** @deprecated Use `data.metadata`. */
  readonly metadata: Labels;
  /** @deprecated Use `data.ttlMs`. */
  readonly ttlMs: number;
};

export type FlatShardMapFields = {
  /** @deprecated Use `data.map`. */
  readonly map: string;
  /** @deprecated Use `data.keyspace`. */
  readonly keyspace: 'hash' | 'range';
  /** @deprecated Use `data.shards`. */
  readonly shards: readonly Shard[];
};

export type FlatRoutingTableFields = {
  /** @deprecated Use `data.table`. */
  readonly table: string;
  /** @deprecated Use `data.routes`. */
  readonly routes: readonly Route[];
};

export type ResolvedShardVersion = {
  /** @deprecated Use `mapVersion`. */
  readonly version: number;
};

/** Release 0.1's name for the type of a resource, in commands and list filters. */
export type ResourceKindField = Readonly<{
  /** @deprecated Use `type`. */
  kind?: string;
}>;
