import { Injectable } from '@nestjs/common';
import type { MetadError } from '@metad/contract';
import { CommandProposer } from './command-proposer.js';
import type { RoutedCommand } from './command-router.js';
import type { InFlightCommand } from './in-flight-command.js';

type ReleaseSlots = (submission: InFlightCommand) => void;

export const isLockCommand = (command: string): boolean =>
  command === '_AcquireLock' || command === '_ReleaseLock';

/** Returns true if the error only tells a waiting claim to ask again. */
export const isEndOfWait = ({ code, details }: MetadError): boolean =>
  code === 'ALREADY_OWNED' && 'ticket' in details;

/** Decides when the claims and releases of locks are proposed. */
@Injectable()
export class LockQueueService {
  constructor(private readonly commandProposer: CommandProposer) {}

  propose(
    routed: RoutedCommand,
    submission: InFlightCommand,
    _releaseSlots: ReleaseSlots,
  ): ReturnType<CommandProposer['propose']> {
    return this.commandProposer.propose(routed, submission);
  }

  forward<Reply>(
    submission: InFlightCommand,
    _releaseSlots: ReleaseSlots,
    send: (body: Uint8Array) => Promise<Reply>,
  ): Promise<Reply> {
    return send(submission.bytes);
  }
}
