import { Command } from '@nestjs/cqrs';
import type { PartitionId } from '@metad/foundation';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { PreEncodedJsonReply } from '@metad/contract/requests';

/**
 * The Nest CQRS command that asks the cluster to commit and apply a client's command.
 * `SubmitCommandHandler` executes it and returns the `CommandReply` as JSON text.
 *
 * This one class carries every client command, because record kinds and their commands are declared
 * at run time. The logic of each command runs in the state machine, when the log entry is applied.
 */
export class SubmitCommand extends Command<PreEncodedJsonReply> {
  constructor(
    readonly request: IncomingRequest,
    /**
     * The partition whose leader the request was addressed to, or null if it was addressed to any
     * node. A request addressed to a leader is never forwarded.
     */
    readonly partition: PartitionId | null = null,
  ) {
    super();
  }
}
