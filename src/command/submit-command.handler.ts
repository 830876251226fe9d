import { CommandHandler, type ICommandHandler } from '@nestjs/cqrs';
import {
  requireSingleNamespaceForCommand,
  type PreEncodedJsonReply,
} from '@metad/contract/requests';
import type { PartitionId } from '@metad/foundation';
import { withDeclaredError } from '@metad/kinds/rules';
import { KindsRefresher } from '../consensus/kinds/kinds-refresher.js';
import { asMetadError } from '../transport/incoming-request.js';
import type { AdmissionTicket } from './admission/admission-ticket.js';
import { CommandAdmission } from './admission/command-admission.js';
import { CommandDispatcher } from './command-dispatcher.js';
import { CommandReporter } from './command-reporter.js';
import { CommandRouter, type RoutedCommand } from './command-router.js';
import { CommandSealer } from './command-sealer.js';
import { InFlightCommand } from './in-flight-command.js';
import { InvalidCommandResponder } from './invalid-command-responder.js';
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
    private readonly invalidCommands: InvalidCommandResponder,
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
      const { command, body } = submission;
      const error = withDeclaredError(
        this.router.registry,
        command,
        body?.value['data'],
        asMetadError(exception),
      );
      ticket?.recordFailure(error);
      this.reporter.reportFailure(submission, error);
      throw error;
    } finally {
      ticket?.release();
      submission.sealing?.end();
    }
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
        if (hasRefreshedKinds || !(await this.kindsRefresher.refreshAfter(error)))
          return this.invalidCommands.answerOrRethrow(submission, ticket, error);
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
