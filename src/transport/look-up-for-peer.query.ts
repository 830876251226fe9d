import { Query } from '@nestjs/cqrs';
import type { QueryRequest } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';

/** The CQRS query for a look-up that another node has forwarded to this node's replica. */
export class LookUpForPeerQuery extends Query<object> {
  constructor(
    readonly partition: PartitionId,
    readonly namespace: string,
    readonly name: string,
    readonly request: QueryRequest,
  ) {
    super();
  }
}
