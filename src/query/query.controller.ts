import { Controller } from '@nestjs/common';
import { QueryBus } from '@nestjs/cqrs';
import { Ctx, MessagePattern } from '@nestjs/microservices';
import { asPartitionId } from '@metad/foundation';
import type { QueryAnswer } from '@metad/reads';
import type { IncomingRequest } from '../transport/incoming-request.js';
import { MESSAGE_PATTERNS } from '../transport/patterns.js';
import { RunQuery, RevealQuery } from './queries.js';

/** Receives queries over NATS. */
@Controller()
export class QueryController {
  constructor(private readonly queryBus: QueryBus) {}

  /** Handles `query.<namespace>.<query>`, which any node answers. */
  @MessagePattern(MESSAGE_PATTERNS.query)
  run(@Ctx() request: IncomingRequest): Promise<QueryAnswer> {
    return this.queryBus.execute(new RunQuery(request));
  }

  /** Handles `reveal.<namespace>.<kind>`, which any node with a key file answers. */
  @MessagePattern(MESSAGE_PATTERNS.reveal)
  reveal(@Ctx() request: IncomingRequest): Promise<QueryAnswer> {
    return this.queryBus.execute(new RevealQuery(request));
  }

  /** Handles `p.<partition>.query`, to which only the partition's leader subscribes. */
  @MessagePattern(MESSAGE_PATTERNS.leaderQuery)
  runAtLeader(@Ctx() request: IncomingRequest): Promise<QueryAnswer> {
    return this.queryBus.execute(new RunQuery(request, asPartitionId(Number(request.names[0]))));
  }
}
