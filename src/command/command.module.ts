import { Module } from '@nestjs/common';
import { CommandAdmissionControl } from './admission.js';
import { CommandForwarder } from './command-forwarder.js';
import { CommandProposer } from './command-proposer.js';
import { CommandRejectionEmitter } from './command-rejections.js';
import { CommandRouter } from './command-router.js';
import { CommandController } from './command.controller.js';
import { DiskReserveGuard } from './disk-reserve-guard.js';
import { FairCommandQueue } from './fair-queue.js';
import { LeaderWaitQueue } from './leader-search.js';
import { PeerMemoryPressure } from './peer-memory.js';
import { SetRecordCommandSender } from './set-record.service.js';
import { RecentCommandRejections } from './recent-rejections.js';
import { RejectedBytesQuota } from './rejected-bytes-quota.js';
import { SubmitCommandHandler } from './submit-command.handler.js';

/**
 * The module that handles commands (writes). It routes each command to the leader of its partition,
 * which appends the command to the Raft log.
 */
@Module({
  controllers: [CommandController],
  providers: [
    SubmitCommandHandler,
    CommandRouter,
    CommandForwarder,
    CommandProposer,
    CommandAdmissionControl,
    PeerMemoryPressure,
    DiskReserveGuard,
    RejectedBytesQuota,
    LeaderWaitQueue,
    FairCommandQueue,
    SetRecordCommandSender,
    CommandRejectionEmitter,
    RecentCommandRejections,
  ],
  exports: [
    PeerMemoryPressure,
    SetRecordCommandSender,
    CommandForwarder,
    LeaderWaitQueue,
    CommandRejectionEmitter,
    RecentCommandRejections,
  ],
})
export class CommandModule {}
