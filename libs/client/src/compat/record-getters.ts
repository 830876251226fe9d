import type { QueryReply } from '@metad/contract';
import { isObject } from '@metad/foundation';

type Fields = Readonly<Record<string, unknown>>;
type Getter = readonly [name: string, descriptor: PropertyDescriptor];

/**
 * Builds a property that is not enumerable, so that JSON, spreading and deep comparisons ignore it.
 * A getter on a prototype would make strict comparisons with plain objects fail. Assigning to the
 * property replaces it with an ordinary one.
 */
const getter = (name: string, get: (this: Fields) => unknown): Getter => [
  name,
  {
    configurable: true,
    get,
    set(this: object, value: unknown) {
      const ordinary = { value, configurable: true, enumerable: true, writable: true };
      Object.defineProperty(this, name, ordinary);
    },
  },
];

const dataGetters = (...names: string[]): readonly Getter[] =>
  names.map((name) =>
    getter(name, function () {
      return (this['data'] as Fields | undefined)?.[name];
    }),
  );

/** The fields that release 0.1 had at the top level of each built-in kind's records. */
const GETTERS_BY_KIND = new Map<unknown, readonly Getter[]>([
  ['tenant', dataGetters('tenantId', 'cell', 'node', 'tier', 'labels')],
  ['resource', dataGetters('tenantId', 'resourceId', 'node', 'labels')],
  [
    'instance',
    dataGetters('service', 'instanceId', 'address', 'port', 'zone', 'tags', 'metadata', 'ttlMs'),
  ],
  ['shard-map', dataGetters('map', 'keyspace', 'shards')],
  ['routing-table', dataGetters('table', 'routes')],
]);

const SHARD_VERSION = getter('version', function () {
  return this['mapVersion'];
});

/**
 * Lets a program of release 0.1 read `record.node` instead of `record.data.node`. Does nothing
 * unless the value is a record of a built-in kind in the nested form.
 */
export function addRecordGetters(record: unknown): void {
  if (!isObject(record) || record['version'] === undefined || record['data'] === undefined) return;
  const getters = GETTERS_BY_KIND.get(record['kind']);
  // A flat resource has its type in `kind`, and the type may be the name of another kind.
  if (getters === undefined || 'resourceId' in record) return;
  for (const [name, descriptor] of getters) {
    if (name in record) return;
    Object.defineProperty(record, name, descriptor);
  }
}

/** Adds release 0.1's fields to every record in the reply to a query. */
export function addQueryReplyGetters(query: string, { item, items }: QueryReply): void {
  if (query === 'ResolveShard' && isObject(item) && !('version' in item)) {
    Object.defineProperty(item, ...SHARD_VERSION);
  } else if (items !== undefined) items.forEach(addItemGetters);
  else addItemGetters(item);
}

/** History items and command outcomes hold their record in the property `record`. */
function addItemGetters(item: unknown): void {
  if (isObject(item)) addRecordGetters(item['record'] ?? item);
}
