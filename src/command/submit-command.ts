import { Command } from '@nestjs/cqrs';
import type { PartitionId } from '@metad/foundation';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { JsonText } from '../transport/json-text.js';

/**
 * Asks the cluster to commit and apply the command in a request. The result is the encoded
 * `CommandReply`. `SubmitCommandHandler` executes it.
 *
 * One class serves all commands, because kinds and their commands are declared at run time, and
 * their rules run in the state machine when the log entry is applied.
 */
export class SubmitCommand extends Command<JsonText> {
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
