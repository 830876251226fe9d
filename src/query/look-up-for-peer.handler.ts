import { QueryHandler, type IQueryHandler } from '@nestjs/cqrs';
import { LookUpForPeerQuery } from '../transport/look-up-for-peer.query.js';
import { QueryService, type QueryAnswer } from '@metad/reads';

/** Answers a look-up for a node that has no replica of the partition. */
@QueryHandler(LookUpForPeerQuery)
export class LookUpForPeerHandler implements IQueryHandler<LookUpForPeerQuery> {
  constructor(private readonly service: QueryService) {}

  execute({ partition, namespace, name, request }: LookUpForPeerQuery): Promise<QueryAnswer> {
    return this.service.lookUpLocally(partition, namespace, name, request);
  }
}
