import { Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import {
  answerInvalidCommand,
  partitionKeysOfInvalidCommand,
  resultToJson,
} from '@metad/state-machine';
import { ConsensusService } from '../consensus/consensus.service.js';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import { PreEncodedJsonReply } from '@metad/contract/requests';
import type { AdmissionTicket } from './admission/admission-ticket.js';
import { CommandDispatcher } from './command-dispatcher.js';
import type { InFlightCommand } from './in-flight-command.js';

/** The limit for each of the two steps of a linearizable read. */
const readMsMax = 2_000;

/** Answers a command that cannot be sealed or routed, but that may have taken effect before its kind changed. */
@Injectable()
export class InvalidCommandResponder {
  constructor(
    private readonly kinds: KnownKinds,
    private readonly directory: PartitionDirectory,
    private readonly machines: PartitionStateMachines,
    private readonly consensus: ConsensusService,
    private readonly dispatcher: CommandDispatcher,
  ) {}

  /** Returns the reply of the command's first attempt. Rethrows `error` if there was none. */
  async answerOrRethrow(
    submission: InFlightCommand,
    ticket: AdmissionTicket,
    error: unknown,
  ): Promise<PreEncodedJsonReply> {
    if (!(error instanceof MetadError)) throw error;
    const { namespace, command, envelope: request } = submission;
    const addressed = { namespace, command, request };
    let partition = this.findReplicaThatRemembers(namespace, request.commandId);
    if (partition === undefined) {
      const keys = partitionKeysOfInvalidCommand(this.kinds.now, addressed);
      if (keys.length === 0) throw error;
      // The first partition of a transaction stores its outcome.
      const owners = keys.map((key) => this.directory.partitionOf(key, true, namespace));
      partition = owners.reduce((one, other) => (other < one ? other : one));
      if (!this.machines.has(partition)) {
        // A request whose sealing has begun may still contain clear secrets, which no node forwards.
        if (submission.isAtLeader || submission.sealing !== null) throw error;
        return this.dispatcher.forward({ partition, namespace, command }, submission, ticket);
      }
      await this.consensus.linearize(partition, readMsMax);
    }
    const result = answerInvalidCommand(this.machines.user(partition), addressed, error);
    const scope = { incarnation: this.directory.cluster().incarnation, partition };
    return new PreEncodedJsonReply(resultToJson(result, scope, request.brief === true));
  }

  /** This also finds a command that no kind declares any more, and whose key is therefore unknown. */
  private findReplicaThatRemembers(namespace: string, commandId: string): PartitionId | undefined {
    return this.machines
      .localPartitions()
      .find((partition) => this.machines.user(partition).outcomeOf(namespace, commandId) !== null);
  }
}
