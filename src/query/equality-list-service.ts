import { Inject, Injectable } from '@nestjs/common';
import { DEFAULT_API_LIMITS, formatMultiPartitionPosition } from '@metad/contract';
import { PreEncodedJsonReply, type ValidatedQueryRequest } from '@metad/contract/requests';
import type { StoredRecord } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import {
  decodeCursor,
  encodeCursor,
  hashQueryForPageCursor,
  resolveListOrder,
  type EqualityList,
  type ListQuery,
} from '@metad/kinds/queries';
import type { IndexedPage } from '@metad/state-machine';
import type { ConcurrencyLimiter } from '../limits/concurrency-limiter.js';
import { NamespaceLimiters } from '../limits/namespace-limiters.js';
import { BrokerLimits } from '../transport/nats/broker-limits.js';
import { InMemoryListReader } from './local/in-memory-list-reader.js';
import { LocalReadBarrier } from './local/local-read-barrier.js';
import type { ReadBarrier } from './query-ports.js';
import type { ReadConsistencyEnforcer } from './read-consistency-enforcer.js';
import type { ListedPartitions } from '@metad/reads';

/** The number of pages that all namespaces together may read in one turn of the event loop. */
const pagesPerTurnMax = 8;

/**
 * Answers a list with one equality filter from memory, as a lookup is answered. Its pages and cursors
 * equal those of the tables, so a list can continue on either.
 */
@Injectable()
export class EqualityListService {
  /** These slots are apart from those of the connections, which a silent database would hold. */
  private readonly slots: ConcurrencyLimiter;

  constructor(
    private readonly memory: InMemoryListReader,
    @Inject(LocalReadBarrier) private readonly barrier: ReadBarrier,
    private readonly broker: BrokerLimits,
    limits: NamespaceLimiters,
  ) {
    this.slots = limits.open('pages', 'lists', pagesPerTurnMax);
  }

  /** Returns null if the tables must answer. */
  async read(
    query: ListQuery,
    request: ValidatedQueryRequest,
    { partitions, partitionKeys }: ListedPartitions,
    freshness: ReadConsistencyEnforcer,
  ): Promise<PreEncodedJsonReply | null> {
    const { memory } = this;
    const { namespace, params, limit = DEFAULT_API_LIMITS.pageItemsMax } = request;
    const list = query.asEqualityList?.(params as never);
    if (!list || !memory.prepare(list, partitions)) return null;
    const after = keyInCursor(query, request);
    const scope = { namespace, kind: list.field.kind, partitionKeys, selects: selectorOf(list) };
    await freshness.waitForMemoryList(request, partitions, scope);
    return this.slots.during(namespace, async () => {
      await memory.waitForTurn();
      const bytesMax = this.broker.pageBytesMax;
      const page = memory.readPage(list, partitions, scope, { namespace, after, limit, bytesMax });
      return page && this.toReply(page, query, request, partitions);
    });
  }

  private toReply(
    { json, lastKey }: IndexedPage,
    query: ListQuery,
    { namespace, params }: ValidatedQueryRequest,
    partitions: readonly PartitionId[],
  ): PreEncodedJsonReply {
    const { barrier } = this;
    const indexes = partitions.map((one) => [one, barrier.appliedIndex(one)] as const);
    const rest = {
      ...(lastKey !== null && {
        cursor: encodeCursor(hashQueryForPageCursor(query.name, namespace, params), [
          namespace,
          ...lastKey.split('/'),
        ]),
      }),
      position: formatMultiPartitionPosition(barrier.incarnation(), indexes),
      lagMs: Math.round(Math.max(...partitions.map((one) => barrier.lagMs(one)))),
    };
    return new PreEncodedJsonReply(`{"items":${json},${JSON.stringify(rest).slice(1)}`);
  }
}

const selectorOf =
  ({ field, value }: EqualityList) =>
  (record: StoredRecord): boolean =>
    record.kind === field.kind && field.valueOf(record) === value;

/** Returns the key of the previous page's last record. A cursor has the namespace and the key's fields. */
function keyInCursor(
  query: ListQuery,
  { namespace, params, cursor }: ValidatedQueryRequest,
): string | null {
  if (cursor === undefined) return null;
  const hash = hashQueryForPageCursor(query.name, namespace, params);
  return decodeCursor(cursor, hash, resolveListOrder(query, params)).slice(1).join('/');
}
