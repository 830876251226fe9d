import { Module } from '@nestjs/common';
import { Admission } from './admission.js';
import { CommandForwarder } from './command-forwarder.js';
import { CommandProposer } from './command-proposer.js';
import { CommandRejections } from './command-rejections.js';
import { CommandRouter } from './command-router.js';
import { CommandController } from './command.controller.js';
import { LeaderSearches } from './leader-search.js';
import { RecordSetting } from './record-setting.js';
import { RefusedCommands } from './refused-commands.js';
import { SubmitCommandHandler } from './submit-command.handler.js';

/** The write side: takes each command to the leader of its partition and into the Raft log. */
@Module({
  controllers: [CommandController],
  providers: [
    SubmitCommandHandler,
    CommandRouter,
    CommandForwarder,
    CommandProposer,
    Admission,
    LeaderSearches,
    RecordSetting,
    CommandRejections,
    RefusedCommands,
  ],
  exports: [RecordSetting, CommandForwarder, LeaderSearches, CommandRejections, RefusedCommands],
})
export class CommandModule {}
