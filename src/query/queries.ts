import { Query } from '@nestjs/cqrs';
import type { QueryReply, QueryRequest } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { QueryAnswer } from '@metad/reads';

/** The CQRS query that carries a client's read request to `RunQueryHandler`. */
export class RunQuery extends Query<QueryAnswer> {
  constructor(
    readonly request: IncomingRequest,
    /**
     * The partition to whose leader the client addressed the request, or null if the request was
     * addressed to any node. A request addressed to a leader must be a lookup by key.
     */
    readonly partition: PartitionId | null = null,
  ) {
    super();
  }
}

/**
 * The CQRS query for a client's `Catchup` request, which reads the events after a log position. The
 * watch module handles it.
 */
export class ReadEventsQuery extends Query<QueryReply> {
  constructor(
    readonly namespace: string,
    readonly request: QueryRequest,
  ) {
    super();
  }
}

/** The CQRS query for a record with the clear values of its secret fields. */
export class RevealQuery extends Query<QueryReply> {
  constructor(readonly request: IncomingRequest) {
    super();
  }
}
