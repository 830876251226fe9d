import { Inject, Injectable } from '@nestjs/common';
import { MetadError, type QueryReply, type QueryRequest } from '@metad/contract';
import { asNodeName } from '@metad/foundation';
import { ReplicaLocator } from '../consensus/replicas/replica-locator.js';
import { DatabaseLinkMonitor } from '../projection/database-link-monitor.js';
import { tablesUnreadableError } from '../projection/projection-table-reader.js';
import type { QueryAnswer } from '@metad/reads';

/** Maximum number of lists for which this node waits on other nodes. Further lists are rejected. */
export const forwardedListsMax = 8_192;
/** Time limit for a peer's reply. It covers the peer's own waits and its statement timeout. */
const replyMs = 40_000;

/** A query that reads the tables, in the form in which a node sends it to a peer. */
export interface ForwardedList {
  readonly namespace: string;
  readonly name: string;
  readonly request: QueryRequest;
}

interface RunningList {
  forward: (() => void) | null;
}

type DatabaseLink = Pick<DatabaseLinkMonitor, 'reason' | 'substitutes' | 'onChange'>;

/**
 * Forwards the queries that need SQL to other nodes while this node has withdrawn from its database;
 * see `DatabaseLinkMonitor`.
 *
 * A list gets here after authorization and an application's guards have accepted it. The peer
 * enforces the consistency and the namespace's quota, and never forwards the list again. Its reply
 * or error is final.
 */
@Injectable()
export class ListForwarder {
  /**
   * For each list that is running on this node, a function that forwards it. A `Set` keeps removed
   * entries until the next full garbage collection, so a finished list also clears its function,
   * which refers to the whole reply.
   */
  private readonly running = new Set<RunningList>();
  private inFlight = 0;
  private turn = 0;

  constructor(
    /** Null if the node runs without a database. */
    @Inject(DatabaseLinkMonitor) private readonly link: DatabaseLink | null,
    @Inject(ReplicaLocator) private readonly locator: Pick<ReplicaLocator, 'askNode'>,
  ) {
    link?.onChange(() => {
      if (link.reason === null) return;
      for (const { forward } of this.running) forward?.();
      this.running.clear();
    });
  }

  /**
   * Answers a list with `local`, or on a peer. A list that is still running when this node withdraws
   * is forwarded too, because its statement may never be answered.
   */
  run(list: ForwardedList, local: () => Promise<QueryAnswer>): Promise<QueryAnswer> {
    const { link, running } = this;
    if (link === null) return local();
    if (link.reason !== null) return this.forward(link, list);
    return new Promise((resolve) => {
      const entry: RunningList = { forward: () => resolve(this.forward(link, list)) };
      const result = local();
      const finish = (): void => {
        entry.forward = null;
        if (running.delete(entry)) resolve(result);
      };
      running.add(entry);
      result.then(finish, finish);
    });
  }

  private async forward(link: DatabaseLink, list: ForwardedList): Promise<QueryReply> {
    if (this.inFlight >= forwardedListsMax) throw tooManyListsError();
    const peers = link.substitutes();
    this.turn = (this.turn + 1) % peers.length;
    const peer = asNodeName(peers[this.turn] as string);
    this.inFlight += 1;
    try {
      return await this.locator.askNode<QueryReply>(peer, null, 'tables', 'query', list, replyMs);
    } catch (error) {
      throw error instanceof MetadError ? toClientError(error, peer) : error;
    } finally {
      this.inFlight -= 1;
    }
  }
}

/** Replaces the errors of the request between the nodes with those that a list can have. */
function toClientError(error: MetadError, peer: string): MetadError {
  // The transport cannot tell that an operation between nodes has no effect.
  if (error.details['limit'] === 'max_payload')
    return new MetadError('TOO_LARGE', error.message, error.details);
  if (error.code !== 'UNKNOWN_COMMAND' && !('nobody' in error.details)) return error;
  return tablesUnreadableError(
    `this node has no usable link to PostgreSQL, and node ${peer} did not answer in its place`,
  );
}

const tooManyListsError = (): MetadError =>
  new MetadError(
    'OVERLOADED',
    `this node has reached its limit of ${forwardedListsMax} lists that it forwards to other nodes; try another node`,
    { limit: 'forwardedListsMax', max: forwardedListsMax, retryAfterMs: 250 },
  );
