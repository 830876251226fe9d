import { QueryHandler, type IQueryHandler } from '@nestjs/cqrs';
import type { QueryReply, RecordBody } from '@metad/contract';
import {
  omitQueryZeroValues,
  PreEncodedJsonReply,
  resolveRequestName,
  resolveRequestNamespace,
} from '@metad/contract/requests';
import { queryNames } from '@metad/kinds';
import { requireKindWithSecrets, revealRecordData } from '@metad/kinds/rules';
import { QueryService } from '@metad/reads';
import { KindsRefresher } from '../consensus/kinds/kinds-refresher.js';
import { FieldKeyStore } from '../secrets/field-key-store.js';
import { MetricsRegistry } from '../telemetry/metrics-registry.js';
import { asMetadError } from '../transport/incoming-request.js';
import { LeaderQueryRouter } from './leader-query-router.js';
import { RevealQuery } from './queries.js';

/** The label in the metrics of queries. No query has this name, which begins in lower case. */
const LABEL = 'reveal';

/**
 * Runs a kind's lookup by key, and opens the secret fields of the record. No other reply has clear
 * values. The node that receives the request opens them, so they never travel between nodes.
 */
@QueryHandler(RevealQuery)
export class RevealHandler implements IQueryHandler<RevealQuery> {
  constructor(
    private readonly service: QueryService,
    private readonly leaders: LeaderQueryRouter,
    private readonly kinds: KindsRefresher,
    private readonly keys: FieldKeyStore,
    private readonly metrics: MetricsRegistry,
  ) {}

  async execute(query: RevealQuery): Promise<QueryReply> {
    const startedAt = performance.now();
    try {
      const reply = await this.kinds.withRefresh(() => this.reveal(query));
      this.metrics.queryAnswered(LABEL, 'ok', startedAt);
      return reply;
    } catch (exception) {
      const error = asMetadError(exception);
      this.metrics.queryAnswered(LABEL, error.code, startedAt);
      throw error;
    }
  }

  private async reveal({ request }: RevealQuery): Promise<QueryReply> {
    const [inAddress = '', kind = ''] = request.names;
    const declaration = requireKindWithSecrets(this.kinds.known.now.registry, kind);
    const { get } = queryNames(declaration);
    const body = omitQueryZeroValues(request.read().value, get);
    const { namespace: inBody, query: queryInBody, ...envelope } = body;
    const namespace = resolveRequestNamespace(inAddress, inBody);
    resolveRequestName('query', get, queryInBody);
    const answer = await this.leaders.run(
      () => this.service.execute(namespace, get, envelope),
      { namespace, query: get },
      true,
      Buffer.from(JSON.stringify(envelope)),
    );
    const reply = (
      answer instanceof PreEncodedJsonReply ? answer.toJSON() : answer
    ) as QueryReply & {
      readonly item: RecordBody;
    };
    const data = revealRecordData(declaration, namespace, reply.item.data, this.keys);
    return { ...reply, item: { ...reply.item, data } };
  }
}
