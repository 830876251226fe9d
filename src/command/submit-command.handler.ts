import { CommandHandler, type ICommandHandler } from '@nestjs/cqrs';
import { MetadError, SYSTEM_PARTITION } from '@metad/contract';
import { requireSingleNamespaceForCommand } from '@metad/contract/requests';
import type { PartitionId } from '@metad/foundation';
import { KindsRefresher } from '../consensus/kinds/kinds-refresher.js';
import { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import { asMetadError } from '../transport/incoming-request.js';
import type { PreEncodedJsonReply } from '../transport/pre-encoded-json-reply.js';
import type { AdmissionTicket } from './admission/admission-ticket.js';
import { CommandAdmission } from './admission/command-admission.js';
import { CommandDispatcher } from './command-dispatcher.js';
import { CommandReporter } from './command-reporter.js';
import { CommandRouter, type RoutedCommand } from './command-router.js';
import { CommandSealer } from './command-sealer.js';
import { InFlightCommand } from './in-flight-command.js';
import { LeaderWaitQueue } from './leader-wait-queue.js';
import { SubmitCommand } from './submit-command.js';

/**
 * Takes a command from its request to its reply: seals its secret fields, routes it to its partition, waits
 * until it is admitted, and proposes it to Raft. A node that does not lead the partition forwards it instead.
 *
 * A command is attempted again only after an error which guarantees that it had no effect.
 */
@CommandHandler(SubmitCommand)
export class SubmitCommandHandler implements ICommandHandler<SubmitCommand> {
  constructor(
    private readonly sealer: CommandSealer,
    private readonly router: CommandRouter,
    private readonly admission: CommandAdmission,
    private readonly dispatcher: CommandDispatcher,
    private readonly reporter: CommandReporter,
    private readonly kindsRefresher: KindsRefresher,
    private readonly leaderWaitQueue: LeaderWaitQueue,
    private readonly machines: PartitionStateMachines,
  ) {}

  async execute({ request, partition }: SubmitCommand): Promise<PreEncodedJsonReply> {
    const trace = this.reporter.startTrace(request);
    const submission = new InFlightCommand(request, partition !== null, trace);
    let ticket: AdmissionTicket | undefined;
    try {
      submission.read(this.router.registry);
      requireSingleNamespaceForCommand(submission.namespace);
      ticket = this.admission.admit(submission);
      const reply = await (partition === null
        ? this.attemptOnAnyNode(submission, ticket)
        : this.attempt(submission, ticket, partition));
      this.reporter.reportSuccess(submission);
      return reply;
    } catch (exception) {
      const error = this.errorFor(submission, asMetadError(exception));
      ticket?.recordFailure(error);
      this.reporter.reportFailure(submission, error);
      throw error;
    } finally {
      ticket?.release();
      submission.sealing?.end();
    }
  }

  /**
   * Makes the lack of a key retryable if a local replica has applied the command, so that a node with the
   * key can answer. A final rejection would wrongly say that the stored command had no effect.
   */
  private errorFor(submission: InFlightCommand, error: MetadError): MetadError {
    if (error.details['rule'] !== 'secret-key-missing') return error;
    const { namespace, envelope } = submission;
    const hasApplied = (partition: PartitionId): boolean =>
      partition !== SYSTEM_PARTITION &&
      this.machines.user(partition).outcomeOf(namespace, envelope.commandId)?.accepted === true;
    if (!this.machines.localPartitions().some(hasApplied)) return error;
    const message = `a command with this commandId has taken effect, but cannot be compared with this one: ${error.message}`;
    return new MetadError('OUTCOME_UNKNOWN', message);
  }

  private attemptOnAnyNode(
    submission: InFlightCommand,
    ticket: AdmissionTicket,
  ): Promise<PreEncodedJsonReply> {
    const { deadline } = submission.envelope;
    return this.leaderWaitQueue.withRetries(() => this.attempt(submission, ticket, null), deadline);
  }

  /** Starts over after each wait, because the keys, the kinds and the leader may have changed meanwhile. */
  private async attempt(
    submission: InFlightCommand,
    ticket: AdmissionTicket,
    calledPartition: PartitionId | null,
  ): Promise<PreEncodedJsonReply> {
    const { sealer, router, dispatcher } = this;
    submission.attempts += 1;
    const sealingTurn = sealer.isCostly(submission) ? ticket.waitInWorkQueue() : null;
    if (sealingTurn !== null) await sealingTurn;
    for (let hasRefreshedKinds = false; ;) {
      let routed: RoutedCommand;
      try {
        sealer.seal(submission);
        routed = router.route(submission.namespace, submission.command, submission.envelope);
      } catch (error) {
        if (hasRefreshedKinds) throw error;
        await this.kindsRefresher.refreshOrRethrow(error);
        hasRefreshedKinds = true;
        continue;
      }
      if (dispatcher.mustForward(routed, submission, calledPartition))
        return dispatcher.forward(routed, submission, ticket);

      const turn = ticket.waitForTurn(routed);
      if (turn !== null) {
        await turn;
        continue;
      }
      try {
        return await dispatcher.propose(routed, submission, ticket);
      } catch (error) {
        sealer.switchKeyOrRethrow(submission, error);
      }
    }
  }
}
