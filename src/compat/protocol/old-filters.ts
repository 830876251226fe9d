/** Watch filters of release 0.1, in which a resource's id did not include its tenant. */
import type { StoredRecord } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import type { RecordPredicate } from '@metad/kinds';
import { WatchFilter, type WatchFilterOptions } from '@metad/kinds/queries';
import type { ActiveKinds } from '@metad/kinds/rules';
import { firstReleaseId } from './flat-records.js';
import { isShortId } from './old-queries.js';

type Data = Readonly<Record<string, unknown>>;
interface Kinds {
  readonly now: ActiveKinds;
}

/** Replaces a short `id` in a filter on resources with a condition on the field `resourceId`. */
export function toCurrentFilter(filter: unknown): unknown {
  if (!isObject(filter) || filter['kind'] !== 'resource') return filter;
  const { id, ...others } = filter;
  if (!isShortId(id) || (others['resourceId'] ?? id) !== id) return filter;
  return { ...others, resourceId: id };
}

/**
 * Parses a filter that selects more records in the flat form than otherwise, or returns null for
 * any other filter. A short `id` without a `kind` also selects resources, and `ttlMs` also selects
 * resources by the time to live of their ownership.
 */
export function parseFlatFilter(
  namespace: string,
  filter: unknown,
  kinds: Kinds,
  options?: WatchFilterOptions,
): WatchFilter | null {
  if (!isObject(filter) || options?.kinds !== undefined) return null;
  const { kind = 'resource', id, ttlMs } = filter;
  if (kind !== 'resource') return null;
  const flat = {
    ...(filter['kind'] === undefined && isShortId(id) && { id }),
    ...(Number.isInteger(Number(ttlMs)) && { ttlMs: Number(ttlMs) }),
  };
  if (Object.keys(flat).length === 0) return null;
  const others = Object.fromEntries(Object.entries(filter).filter(([name]) => !(name in flat)));
  return new FlatWatchFilter(namespace, toCurrentFilter(others) as Data, kinds, flat, options);
}

interface FlatConditions {
  readonly id?: string;
  readonly ttlMs?: number;
}

/** A watch filter with additional conditions on the `id` and `ttlMs` of a record's flat form. */
class FlatWatchFilter extends WatchFilter {
  override readonly key: string;
  private cached: { kinds: ActiveKinds; tests: Map<string, RecordPredicate> } | null = null;

  constructor(
    namespace: string,
    wanted: Data,
    private readonly catalog: Kinds,
    private readonly flat: FlatConditions,
    options?: WatchFilterOptions,
  ) {
    super(namespace, wanted, catalog, options);
    this.key = JSON.stringify([namespace, wanted, flat, this.reportsErasures]);
  }

  override get tests(): ReadonlyMap<string, RecordPredicate> {
    const { now } = this.catalog;
    if (this.cached?.kinds === now) return this.cached.tests;
    const others = super.tests;
    // The tests of removed kinds stay, because changes of those kinds may still be undelivered.
    const tests = this.cached?.tests ?? new Map<string, RecordPredicate>();
    for (const { kind } of now.declarations) {
      const test = others === null ? () => true : others.get(kind);
      if (test) tests.set(kind, (record) => this.matches(record as StoredRecord) && test(record));
    }
    this.cached = { kinds: now, tests };
    return tests;
  }

  private matches({ kind, key, value, ownership }: StoredRecord): boolean {
    const { id, ttlMs } = this.flat;
    if (id !== undefined && id !== firstReleaseId(kind, key)) return false;
    return ttlMs === undefined || ttlMs === (kind === 'resource' ? ownership?.lease : value)?.ttlMs;
  }
}
