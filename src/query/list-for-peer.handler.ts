import { QueryHandler, type IQueryHandler } from '@nestjs/cqrs';
import { LeaderWaitQueue } from '../command/leader-wait-queue.js';
import { ListForPeerQuery } from '../transport/list-for-peer.query.js';
import { QueryService, type QueryAnswer } from '@metad/reads';

/** Answers a forwarded list from this node's tables. The list is never forwarded again. */
@QueryHandler(ListForPeerQuery)
export class ListForPeerHandler implements IQueryHandler<ListForPeerQuery> {
  constructor(
    private readonly service: QueryService,
    private readonly leaderWaitQueue: LeaderWaitQueue,
  ) {}

  execute({ namespace, name, request }: ListForPeerQuery): Promise<QueryAnswer> {
    return this.leaderWaitQueue.withRetries(() => this.service.execute(namespace, name, request));
  }
}
