import {
  ALL_NAMESPACES,
  formatMultiPartitionPosition,
  validateLogPosition,
  DEFAULT_API_LIMITS,
  MetadError,
  parseLogPosition,
  unknownNameError,
  type QueryReply,
  type RecordBody,
} from '@metad/contract';
import {
  checkQueryNamespaceScope,
  resolveRequestName,
  resolveRequestNamespace,
  omitQueryZeroValues,
  parseQueryRequest,
  readRequestBody,
  type ValidatedQueryRequest,
} from '@metad/contract/requests';
import { toCommandReply, toApiRecordBody } from '@metad/state-machine';
import { memoizeByObject, type PartitionId } from '@metad/foundation';
import { compareFieldValues, queryNames } from '@metad/kinds';
import {
  outcomeNotFoundError,
  queryCatalogOf,
  decodeCursor,
  encodeCursor,
  hashQueryForPageCursor,
  requireKindWithHistory,
  resolveListOrder,
  type ListQuery,
  type RecordByKeyQuery,
} from '@metad/kinds/queries';
import { requireKindWithSecrets, revealRecordData } from '@metad/kinds/rules';
import type { MemoryPartitions } from './memory-partitions.js';
import { createListQueries, type SortableListItem } from './rows.js';

/** Answers queries from the in-memory records, which are always up to date. */
export class MemoryQueryHandler {
  private readonly listsOf = memoizeByObject((_kinds: object) =>
    createListQueries(this.partitions),
  );

  constructor(private readonly partitions: MemoryPartitions) {}

  /** Answers a query. Throws the MetadError that a real node would return. */
  answer([sentTo = '', named = '']: readonly string[], data: Uint8Array): QueryReply {
    const { partitions: state } = this;
    const { value } = readRequestBody(data, DEFAULT_API_LIMITS.requestBytesMax);
    const { namespace: inBody, query: queryInBody, ...request } = omitQueryZeroValues(value, named);
    const namespace = resolveRequestNamespace(sentTo, inBody);
    const name = resolveRequestName('query', named, queryInBody);
    const catalog = queryCatalogOf(state.now);
    const query = catalog.find(name);
    if (query === null) throw unknownNameError('UNKNOWN_QUERY', name, catalog.names());
    const checked = parseQueryRequest(namespace, query.params, request);
    if (checked.position !== undefined) {
      const history = { incarnation: state.incarnation, partitions: state.partitions() };
      validateLogPosition(history, parseLogPosition(checked.position), 'position');
    }
    if (query.mode === 'record') return this.record(query, checked);
    if (query.mode === 'outcome') return this.outcome(name, checked);
    if (query.mode === 'list') return this.list(query, checked);
    if (query.mode === 'chosen') {
      return this.list(query.choose(checked.params as never, namespace), checked);
    }
    throw notAnswered(name);
  }

  /** Answers a kind's lookup with the clear values of its secret fields. */
  reveal([namespace = '', kind = '']: readonly string[], data: Uint8Array): QueryReply {
    const { now, keys } = this.partitions;
    const declaration = requireKindWithSecrets(now.registry, kind);
    const reply = this.answer([namespace, queryNames(declaration).get], data);
    const item = reply.item as unknown as RecordBody;
    const revealed = revealRecordData(declaration, namespace, item.data, keys);
    return { ...reply, item: { ...item, data: revealed } };
  }

  private record(
    query: RecordByKeyQuery,
    { namespace, params, consistency }: ValidatedQueryRequest,
  ): QueryReply {
    const { partitions: state } = this;
    checkQueryNamespaceScope(namespace, query.name);
    const partitionKey = query.partitionKey(namespace, params as never) ?? '';
    const partition = state.map.partitionOf(partitionKey, true, namespace);
    if (consistency === 'linearizable') state.requireLeaders([partition]);
    const key = query.key(params as never);
    const record = state.machine(partition).lookup(query.kind, namespace, key);
    const item =
      record && (query.answer ? query.answer(record, params as never) : toApiRecordBody(record));
    if (item) return { item: { ...item }, ...this.positionAndLag([partition]) };
    const message = `no such ${query.kind} in ${namespace}`;
    throw new MetadError('NOT_FOUND', message, { kind: query.kind, key });
  }

  private outcome(name: string, { namespace, params }: ValidatedQueryRequest): QueryReply {
    const { partitions: state } = this;
    checkQueryNamespaceScope(namespace, name);
    const { commandId, key } = params as { commandId: string; key?: string };
    const candidates =
      key === undefined
        ? state.partitions()
        : [false, true].map((isPrefix) => state.map.partitionOf(key, isPrefix, namespace));
    for (const partition of candidates) {
      const outcome = state.machine(partition).outcomeOf(namespace, commandId);
      if (outcome === null) continue;
      const positionAndLag = this.positionAndLag([partition]);
      try {
        const scope = { incarnation: state.incarnation, partition };
        return {
          item: { ...toCommandReply({ outcome, duplicate: false }, scope) },
          ...positionAndLag,
        };
      } catch (error) {
        if (error instanceof MetadError) return { item: { ...error.toBody() }, ...positionAndLag };
        throw error;
      }
    }
    throw outcomeNotFoundError(commandId, key);
  }

  private list(
    query: ListQuery,
    { namespace, params, limit, cursor, consistency }: ValidatedQueryRequest,
  ): QueryReply {
    const { partitions: state } = this;
    const list = this.listsOf(state.now).get(query.name);
    const isPast = params['from'] !== undefined || params['to'] !== undefined;
    if (list === undefined || isPast) throw notAnswered(isPast ? 'from and to' : query.name);
    if (query.historyScope) requireKindWithHistory(query.historyScope(params as never));
    const hash = hashQueryForPageCursor(query.name, namespace, params);
    const order = resolveListOrder(query, params);
    const after =
      cursor === undefined ? null : decodeCursor(cursor, hash, order, query.upgradeCursor);
    const spanned = namespace === ALL_NAMESPACES ? null : namespace;
    const key = query.partitionKey?.(spanned, params as never) ?? null;
    const partitions =
      state.partitionsOf(key === null ? null : [key], spanned) ?? state.partitions();
    if (consistency === 'linearizable') state.requireLeaders(partitions);
    const records = (kind: string) =>
      partitions.flatMap((one) => [...state.machine(one).records.records(kind, spanned)]);
    const sign = order.isDescending ? -1 : 1;
    const rows = list(records, params, query)
      .filter(({ item }) => spanned === null || item['namespace'] === spanned)
      .filter((row) => after === null || compare(row.key, after, sign) > 0)
      .sort((a, b) => compare(a.key, b.key, sign));
    const items = pageOf(rows, limit ?? DEFAULT_API_LIMITS.pageItemsMax);
    const last = rows[items.length - 1];
    const isMore = items.length < rows.length && last !== undefined;
    const next = isMore ? { cursor: encodeCursor(hash, last.key) } : {};
    return { items, ...next, ...this.positionAndLag(partitions) };
  }

  private positionAndLag(partitions: readonly PartitionId[]) {
    const { partitions: state } = this;
    const indexes = partitions.map((one) => [one, state.machine(one).appliedIndex()] as const);
    return { position: formatMultiPartitionPosition(state.incarnation, indexes), lagMs: 0 };
  }
}

/**
 * Returns the leading result items that fit within the page's item and byte limits. The first item
 * is always included, even if it is too large.
 */
function pageOf(rows: readonly SortableListItem[], limit: number): SortableListItem['item'][] {
  const items: SortableListItem['item'][] = [];
  let bytes = 0;
  for (const { item } of rows) {
    bytes += Buffer.byteLength(JSON.stringify(item)) + 1;
    const isFull = items.length === limit || bytes > DEFAULT_API_LIMITS.pageBytesMax;
    if (isFull && items.length > 0) break;
    items.push(item);
  }
  return items;
}

/** Compares sort keys in the direction `sign`. A missing value comes last in both directions. */
function compare(
  one: SortableListItem['key'],
  other: SortableListItem['key'],
  sign: number,
): number {
  for (const [at, part] of one.entries()) {
    const against = other[at];
    if (part === against) continue;
    if (part === null || against === null) return part === null ? 1 : -1;
    return sign * compareFieldValues(part, against);
  }
  return 0;
}

const notAnswered = (what: string): MetadError =>
  new MetadError('UNKNOWN_QUERY', `MemoryMetad does not answer ${what}; a real node does`);
