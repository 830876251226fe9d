import { Query } from '@nestjs/cqrs';
import type { QueryReply, QueryRequest } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import type { IncomingRequest } from '../transport/incoming-request.js';

/** Asks for the answer to the query in a request. `RunQueryHandler` executes it. */
export class RunQuery extends Query<QueryReply> {
  constructor(
    readonly request: IncomingRequest,
    /**
     * The partition whose leader received the request, or null if it went to any node. A leader's
     * subject accepts only lookups by key.
     */
    readonly partition: PartitionId | null = null,
  ) {
    super();
  }
}

/** Asks for the events after a position, for the query `Catchup`. The watch module executes it. */
export class ReadEventsQuery extends Query<QueryReply> {
  constructor(
    readonly namespace: string,
    readonly request: QueryRequest,
  ) {
    super();
  }
}
