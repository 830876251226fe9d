import type { PartitionId } from '@metad/foundation';
import type { Pace } from '../limits/pace.js';
import { mustBeForOne } from '@metad/contract';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { Consensus } from '../consensus/consensus.js';
import { mayBeForKinds } from '../consensus/kinds/kinds-barrier.js';
import {
  CommandExchange,
  type CommandDesk,
  type RejectionListener,
  type Seeker,
} from './command-exchange.js';
import type { CommandForwarder } from './command-forwarder.js';
import type { CommandProposer } from './command-proposer.js';
import type { CommandRouter, RoutedCommand } from './command-router.js';
import type { LeaderSearches } from './leader-search.js';

/** What a node has for all namespaces. */
export interface CommandLimits extends Pick<CommandDesk, 'metrics' | 'places'> {
  readonly pace: Pick<Pace, 'pass'>;
}

/**
 * The way in: bytes → validated envelope → key → partition → leader. Never throws; what goes
 * wrong becomes an error reply, and nothing from outside can make it anything else.
 */
export class CommandService implements Seeker {
  private readonly listeners: RejectionListener[] = [];
  private readonly desk: CommandDesk;

  constructor(
    private readonly router: CommandRouter,
    private readonly consensus: Consensus,
    private readonly proposer: CommandProposer,
    private readonly forwarder: CommandForwarder,
    readonly searches: LeaderSearches,
    private readonly limits: CommandLimits,
  ) {
    const rejected: RejectionListener = (rejection) => {
      for (const listener of this.listeners) listener(rejection);
    };
    const { metrics, places } = limits;
    this.desk = { metrics, places, rejected };
  }

  /** `listener` hears of every command that this node refused or could not take. */
  onRejected(listener: RejectionListener): void {
    this.listeners.push(listener);
  }

  /**
   * A command that reached any node finds its way to the partition's leader. One on the leader's
   * own subject, where `partition` is given, is not forwarded.
   */
  take(incoming: IncomingRequest, partition: PartitionId | null = null): void {
    const exchange = new CommandExchange(this.desk, incoming, this, partition);
    try {
      exchange.read();
      mustBeForOne(exchange.namespace);
    } catch (error) {
      exchange.fail(error);
      return;
    }
    this.attempt(exchange);
  }

  /** Routes anew each time: while a command looked for its leader, its key may have moved. */
  attempt(exchange: CommandExchange, mayLearn = true, isPaced = false): void {
    const { namespace, command, request, partition } = exchange;
    try {
      const routed = this.router.route(namespace, command, request);
      if (partition !== null) this.router.mustBelongTo(partition, routed);
      else if (!this.consensus.serves(routed.partition)) return this.forward(routed, exchange);
      if (isPaced || this.hasTurn(exchange)) this.proposer.propose(routed, exchange);
    } catch (error) {
      if (mayLearn && mayBeForKinds(error)) void this.attemptInformed(exchange, error);
      else exchange.fail(error);
    }
  }

  /** If not, it is attempted when its turn comes: by then it may have another leader. */
  private hasTurn(exchange: CommandExchange): boolean {
    return this.limits.pace.pass(exchange.namespace, (refusal) => {
      if (refusal === null) this.attempt(exchange, true, true);
      else exchange.fail(refusal);
    });
  }

  /** Once more, if this node did not know a kind that has been applied. */
  private async attemptInformed(exchange: CommandExchange, refusal: unknown): Promise<void> {
    if (await this.router.kinds.learned()) this.attempt(exchange, false);
    else exchange.fail(refusal);
  }

  private forward(
    { partition, namespace, command }: RoutedCommand,
    exchange: CommandExchange,
  ): void {
    const { bytes, provedBy } = exchange;
    this.forwarder.forward(partition, 'command', { namespace, command }, bytes, provedBy).then(
      (answer) => exchange.pass(answer),
      (error: unknown) => exchange.fail(error),
    );
  }
}
