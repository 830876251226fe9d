import { Query } from '@nestjs/cqrs';
import type { QueryRequest } from '@metad/contract';

/** The CQRS query for a list that a node without a usable database has forwarded to this node. */
export class ListForPeerQuery extends Query<object> {
  constructor(
    readonly namespace: string,
    readonly name: string,
    readonly request: QueryRequest,
  ) {
    super();
  }
}
