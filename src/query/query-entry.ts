import { nameOf, namespaceOf, type QueryReply, type QueryRequest } from '@metad/contract';
import { invariant, type PartitionId } from '@metad/foundation';
import type { KindsBarrier } from '../consensus/kinds/kinds-barrier.js';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { Metrics } from '../telemetry/metrics.js';
import type { LeaderLookUps } from './leader-look-ups.js';
import type { QueryService } from './query-service.js';

/** A query that another stage answers: `Catchup` reads events, not records. */
export type QueryHandler = (namespace: string, request: QueryRequest) => Promise<QueryReply>;

/** Reads what is asked and finds who answers it. */
export class QueryEntry {
  private readonly handlers = new Map<string, QueryHandler>();

  constructor(
    private readonly service: QueryService,
    private readonly leaders: LeaderLookUps,
    private readonly kinds: Pick<KindsBarrier, 'through'>,
    private readonly metrics: Pick<Metrics, 'queryAnswered'>,
  ) {}

  /** Called by the stage that answers, when it is made. */
  register(query: string, handler: QueryHandler): void {
    invariant(!this.handlers.has(query), 'a query is registered once');
    this.handlers.set(query, handler);
  }

  /** `partition`: on the own subject of its leader, where names stand in the body; else null. */
  async take(incoming: IncomingRequest, partition: PartitionId | null = null): Promise<void> {
    const startedAt = performance.now();
    const [sentTo = null, asked = null] = partition === null ? incoming.names : [];
    let name = 'unknown';
    const outcome = await incoming.answer(({ value, body }) => {
      const { namespace: namespaceInBody, query: queryInBody, ...request } = value;
      const namespace = namespaceOf(sentTo, namespaceInBody);
      const query = nameOf('query', asked, queryInBody);
      name = query;
      return this.kinds.through(() => {
        if (partition !== null) return this.service.execute(namespace, query, request, partition);
        const handler = this.handlers.get(query);
        const answer = (): Promise<QueryReply> =>
          handler?.(namespace, request) ?? this.service.execute(namespace, query, request);
        const isLookUp = this.service.isLookUp(query);
        return this.leaders.through(answer, { namespace, query }, isLookUp, body);
      });
    });
    // A name that nobody knows is the caller's invention, not a label.
    this.metrics.queryAnswered(outcome === 'UNKNOWN_QUERY' ? 'unknown' : name, outcome, startedAt);
  }
}
