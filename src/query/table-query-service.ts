import { Inject, Injectable } from '@nestjs/common';
import { ALL_NAMESPACES, DEFAULT_API_LIMITS, MetadError, type QueryReply } from '@metad/contract';
import { PreEncodedJsonReply, type ValidatedQueryRequest } from '@metad/contract/requests';
import type { StoredRecord } from '@metad/eventsourcing';
import type { ConcurrencyLimiter } from '../limits/concurrency-limiter.js';
import { NamespaceLimiters } from '../limits/namespace-limiters.js';
import { defaultProjectionSettings } from '../projection/projection-ports.js';
import { ProjectionTableReader } from '../projection/projection-table-reader.js';
import { BrokerLimits } from '../transport/nats/broker-limits.js';
import { EqualityListService } from './equality-list-service.js';
import { HistoryReader } from './history-reader.js';
import type { ListedPartitions, QueryAnswer, TableQueries } from '@metad/reads';
import { LocalReadBarrier } from './local/local-read-barrier.js';
import type { ChangeTest } from './local/unwritten-changes.js';
import {
  ReadConsistencyEnforcer,
  type SqlReadConsistencyRequirements,
} from './read-consistency-enforcer.js';
import { buildPageStatement, readPage } from './page-reader.js';
import {
  requireKindWithHistory,
  type ListQuery,
  type SingleRowSqlQuery,
} from '@metad/kinds/queries';
import type { ReadBarrier, ProjectionTables } from './query-ports.js';

/** Answers an equality list from memory, and the other lists and the queries of single rows from PostgreSQL. */
@Injectable()
export class TableQueryService implements TableQueries {
  /** Limits how many database connections each namespace may use at once. */
  private readonly connections: Pick<ConcurrencyLimiter, 'during'>;

  constructor(
    @Inject(LocalReadBarrier) private readonly barrier: ReadBarrier,
    /**
     * The PostgreSQL tables that list queries read, or null if the node runs without a database.
     */
    @Inject(ProjectionTableReader) private readonly tables: ProjectionTables | null,
    limits: NamespaceLimiters,
    private readonly freshness: ReadConsistencyEnforcer,
    private readonly broker: BrokerLimits,
    @Inject(EqualityListService) private readonly equalityLists: Pick<EqualityListService, 'read'>,
  ) {
    this.connections = limits.open('lists', 'lists', defaultProjectionSettings.queryConnectionsMax);
  }

  async readList(
    query: ListQuery,
    request: ValidatedQueryRequest,
    listed: ListedPartitions,
  ): Promise<QueryAnswer> {
    const tables = this.requireTables();
    if (query.asEqualityList && request.namespace !== ALL_NAMESPACES) {
      const reply = await this.equalityLists.read(query, request, listed, this.freshness);
      if (reply !== null) return reply;
    }
    const demand = await this.waitForTables(tables, query, request, listed);
    const history = this.historyReader(tables, query, demand);
    const { namespace, params, limit = DEFAULT_API_LIMITS.pageItemsMax, cursor } = request;
    const page = await this.connections.during(namespace, () =>
      readPage(
        tables,
        query,
        { namespace, params, limit, cursor, bytesMax: this.broker.pageBytesMax },
        history,
      ),
    );
    const { position, lagMs } = this.freshness.checkResult(tables, demand, page.at);
    const rest = {
      ...(page.cursor !== null && { cursor: page.cursor }),
      position,
      lagMs,
      ...(page.mayBeTorn && { mayBeTorn: true }),
    };
    const text = `{"items":${page.json},${JSON.stringify(rest).slice(1)}`;
    return new PreEncodedJsonReply(text, { items: page.items, ...rest });
  }

  async readRow(
    query: SingleRowSqlQuery,
    request: ValidatedQueryRequest,
    listed: ListedPartitions,
  ): Promise<QueryReply> {
    const tables = this.requireTables();
    const demand = await this.waitForTables(tables, query, request, listed);
    const { text, values } = buildPageStatement(query, request, null, 1);
    const reader = this.historyReader(tables, query, demand) ?? tables;
    const { rows, at } = await this.connections.during(request.namespace, () =>
      reader.select(demand.projection, text, values),
    );
    const positionAndLag = this.freshness.checkResult(tables, demand, at);
    const [row] = rows;
    const item = row ? query.toItem(row, request.params as never) : null;
    if (!item) throw new MetadError('NOT_FOUND', `nothing was found in ${request.namespace}`, {});
    return { item, ...positionAndLag };
  }

  /** Returns the reader for a query of the history, or null for any other query. */
  private historyReader(
    tables: ProjectionTables,
    query: ListQuery | SingleRowSqlQuery,
    { request, applied }: SqlReadConsistencyRequirements,
  ): HistoryReader | null {
    const scope = query.historyScope?.(request.params as never);
    if (scope === undefined) return null;
    requireKindWithHistory(scope);
    return new HistoryReader(tables, scope, [...applied.keys()], this.barrier);
  }

  /**
   * Waits until the PostgreSQL tables are fresh enough for the query. Only partitions that can hold
   * matching rows are waited for.
   */
  private async waitForTables(
    tables: ProjectionTables,
    query: ListQuery | SingleRowSqlQuery,
    request: ValidatedQueryRequest,
    { partitions, partitionKeys }: ListedPartitions,
  ): Promise<SqlReadConsistencyRequirements> {
    const { namespace, params } = request;
    this.freshness.checkMoments(query, request, partitions);
    const opened = tables.waitUntilOpened(query.projection);
    if (opened !== undefined) await opened;
    if (request.consistency !== 'linearizable') {
      return this.freshness.waitForTables(tables, query.projection, request, partitions);
    }
    const selects = query.selects?.(params as never) ?? null;
    const scope = {
      selects,
      ...query.dependsOn?.(params as never),
      partitionKeys,
    };
    const affects = selects && changeTestOf(selects, namespace);
    return this.freshness.waitForTables(
      tables,
      query.projection,
      request,
      partitions,
      affects,
      scope,
    );
  }

  private requireTables(): ProjectionTables {
    if (this.tables) return this.tables;
    const message =
      'this node has no projection database, so it serves only look-ups by key; set DATABASE_URL to enable lists';
    throw new MetadError('RULE_VIOLATED', message, { rule: 'projection-database' });
  }
}

/** Returns a test for the changes that can alter a filtered list's result. */
function changeTestOf(matches: (record: StoredRecord) => boolean, namespace: string): ChangeTest {
  const isListed = (record: StoredRecord | null): boolean => record !== null && matches(record);
  return (change) =>
    (namespace === ALL_NAMESPACES || change.namespace === namespace) &&
    (isListed(change.after) || isListed(change.before));
}
