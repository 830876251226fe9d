import { toApiRecordBody } from '@metad/state-machine';
import { formatIsoTime, type StoredRecord } from '@metad/eventsourcing';
import {
  awaitedWorkOf,
  buildFieldReader,
  buildRecordPredicate,
  instanceKindDeclaration,
  queryNames,
  sortParameterOf,
  UNAMBIGUOUS_SELECTOR_PARAMETER,
  valueAtPath,
  type KindDeclaration,
  type RoutingTableData,
  type ShardMapData,
} from '@metad/kinds';
import type { CursorKey, ListQuery } from '@metad/kinds/queries';
import { listHistory } from './memory-history.js';
import type { MemoryPartitions } from './memory-partitions.js';

type Params = Readonly<Record<string, unknown>>;
type Key = CursorKey;

/** An item of a list query, with its sort key. */
export interface SortableListItem {
  readonly key: readonly Key[];
  readonly item: Params;
}

/** Returns the current records of a kind. */
type Records = (kind: string) => readonly StoredRecord[];
type List = (records: Records, params: Params, query?: ListQuery) => readonly SortableListItem[];

const isWanted = (value: unknown, wanted: unknown): boolean =>
  wanted === undefined || value === wanted;

/** Groups rows by namespace and value, and counts each group. */
function counted(rows: readonly SortableListItem[], valueOf: (row: SortableListItem) => unknown) {
  const counts = new Map<string, { namespace: Key; value: unknown; count: number }>();
  for (const row of rows) {
    const [namespace = ''] = row.key;
    const value = valueOf(row) ?? null;
    const key = JSON.stringify([namespace, value]);
    const known = counts.get(key) ?? { namespace, value, count: 0 };
    known.count += 1;
    counts.set(key, known);
  }
  return [...counts.values()];
}

const shards: List = (records, { node, map }) =>
  records('shard-map').flatMap(({ namespace, value }) => {
    const { map: name, keyspace, shards } = value as unknown as ShardMapData;
    return shards
      .filter((shard) => isWanted(shard.node, node) && isWanted(name, map))
      .map((shard) => ({
        key: [namespace, name, shard.shardId],
        item: { namespace, map: name, keyspace, ...shard },
      }));
  });

const routes: List = (records, { backend, table }) =>
  records('routing-table').flatMap(({ namespace, value }) => {
    const { table: name, routes } = value as unknown as RoutingTableData;
    return routes
      .filter(({ targets }) => targets.some((target) => isWanted(target.backend, backend)))
      .filter(() => isWanted(name, table))
      .map((route) => ({
        key: [namespace, name, route.routeId],
        item: { namespace, table: name, ...route },
      }));
  });

const services: List = (records) => {
  const rows = recordRows(instanceKindDeclaration)(records, {});
  return counted(rows, ({ key }) => key[1]).map(({ namespace, value, count }) => ({
    key: [namespace, value as string],
    item: { namespace, service: value, instances: count },
  }));
};

const recordRows =
  (kind: KindDeclaration): List =>
  (records, params, query) => {
    const passes = buildRecordPredicate(kind, { ...params, [sortParameterOf(kind)]: undefined });
    const sorted = query?.sortField?.(params as never)?.path;
    const paths = kind.key.filter((field) => field !== sorted);
    const readers = paths.map((path) => buildFieldReader(kind, path));
    const readSorted = sorted === undefined ? null : buildSortKeyReader(kind, sorted);
    return records(kind.kind)
      .filter(passes)
      .map((record) => ({
        key: [
          ...(readSorted ? [readSorted(record)] : []),
          record.namespace,
          ...readers.map((read) => read(record)),
        ].map(toKey),
        item: { ...toApiRecordBody(record) },
      }));
  };

const buildSortKeyReader = (
  kind: KindDeclaration,
  path: string,
): ((record: StoredRecord) => unknown) =>
  path === 'createdAt' ? ({ createdAt }) => formatIsoTime(createdAt) : buildFieldReader(kind, path);

const toKey = (value: unknown): Key =>
  typeof value === 'boolean' ? String(value) : ((value ?? null) as Key);

/** Kinds whose list queries return parts of records (shards, routes) instead of whole records. */
const PARTS: Readonly<Record<string, List>> = { 'shard-map': shards, 'routing-table': routes };

const countBy =
  (kinds: readonly KindDeclaration[]): List =>
  (records, { kind, field, id = '', where, selector, awaits }) => {
    const declaration = kinds.find((one) => one.kind === kind) as KindDeclaration;
    const filter = { ...(where as Params), [UNAMBIGUOUS_SELECTOR_PARAMETER]: selector };
    const selected: Records = (name) =>
      records(name).filter(({ value }) => isWanted(awaitedWorkOf(declaration, value), awaits));
    const rows = (PARTS[kind as string] ?? recordRows(declaration))(selected, filter).filter(
      ({ key }) =>
        key
          .slice(1)
          .join('/')
          .startsWith(id as string),
    );
    const valueOf = ({ item }: SortableListItem): unknown => {
      const { data, match } = item as { data?: Params; match?: Params };
      const value =
        item[field as string] ?? valueAtPath(data, field as string) ?? match?.[field as string];
      return value === undefined || typeof value === 'string' ? value : JSON.stringify(value);
    };
    return counted(rows, valueOf).map(({ namespace, value, count }) => ({
      key: [namespace, value === null ? '' : `=${value as string}`],
      item: { namespace, value, count },
    }));
  };

/** Returns the implementation of each list query that `MemoryMetad` supports, by query name. */
export function createListQueries(partitions: MemoryPartitions): ReadonlyMap<string, List> {
  const { declarations, declarationsWithLocks } = partitions.now;
  const ofKinds = declarationsWithLocks.map(
    (kind) => [queryNames(kind).list, recordRows(kind)] as const,
  );
  return new Map<string, List>([
    ...ofKinds,
    ['ListShards', shards],
    ['ListRoutes', routes],
    ['ListServices', services],
    ['CountBy', countBy(declarations)],
    [
      'GetHistory',
      (_records, { kind, id }) => listHistory(partitions, kind as string, id as string),
    ],
  ]);
}
