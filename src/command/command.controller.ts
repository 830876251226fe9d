import { Controller } from '@nestjs/common';
import { CommandBus } from '@nestjs/cqrs';
import { Ctx, MessagePattern } from '@nestjs/microservices';
import { asPartitionId } from '@metad/foundation';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { PreEncodedJsonReply } from '@metad/contract/requests';
import { MESSAGE_PATTERNS } from '../transport/patterns.js';
import { AcceptsCommands } from './accepts-commands.decorator.js';
import { SubmitCommand } from './submit-command.js';

/** Receives commands over NATS. */
@Controller()
export class CommandController {
  constructor(private readonly commandBus: CommandBus) {}

  /** Handles `cmd.<namespace>.<command>`, which any node accepts. */
  @MessagePattern(MESSAGE_PATTERNS.command)
  @AcceptsCommands('any')
  submit(@Ctx() request: IncomingRequest): Promise<PreEncodedJsonReply> {
    return this.commandBus.execute(new SubmitCommand(request));
  }

  /** Handles `p.<partition>.cmd`, to which only the partition's leader subscribes. */
  @MessagePattern(MESSAGE_PATTERNS.leaderCommand)
  @AcceptsCommands('leader')
  submitToLeader(@Ctx() request: IncomingRequest): Promise<PreEncodedJsonReply> {
    const partition = asPartitionId(Number(request.names[0]));
    return this.commandBus.execute(new SubmitCommand(request, partition));
  }
}
