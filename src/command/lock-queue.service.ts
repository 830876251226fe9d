import { Inject, Injectable } from '@nestjs/common';
import type { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { LockQueues, type ApplyResult } from '@metad/state-machine';
import { CLOCK } from '../common/tokens.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import { requireLocalMachine } from '../consensus/replicas/local-machine.js';
import { LocalEntrySource } from '../events/local-entry-source.js';
import type { AdmissionTicket } from './admission/admission-ticket.js';
import { CommandProposer } from './command-proposer.js';
import type { RoutedCommand } from './command-router.js';
import type { InFlightCommand } from './in-flight-command.js';

/** Returns true if the error only tells a waiting claim to ask again. */
export const isEndOfWait = ({ code, details }: MetadError): boolean =>
  code === 'ALREADY_OWNED' && 'ticket' in details;

/** Passes the claims and releases of locks through this node's `LockQueues`. */
@Injectable()
export class LockQueueService {
  private readonly lockQueues: LockQueues;

  constructor(
    private readonly commandProposer: CommandProposer,
    private readonly consensusService: ConsensusService,
    machines: PartitionStateMachines,
    localEntrySource: LocalEntrySource,
    @Inject(CLOCK) clock: Clock,
  ) {
    this.lockQueues = new LockQueues(clock, (partition) =>
      requireLocalMachine(machines, partition),
    );
    localEntrySource.onApplied((entry) => this.lockQueues.onApplied(entry));
    consensusService.node.onLeaderChange(({ partition, serving }) => {
      if (!serving) this.lockQueues.closePartition(partition);
    });
  }

  propose(
    routed: RoutedCommand,
    submission: InFlightCommand,
    ticket: AdmissionTicket,
  ): Promise<ApplyResult> {
    let isParked = false;
    const propose = (): Promise<ApplyResult> => {
      if (isParked) submission.startedAt = performance.now();
      return this.commandProposer.propose(routed, submission, ticket);
    };
    if (!this.consensusService.serves(routed.partition)) return propose();
    const onParked = (): void => {
      isParked = true;
      submission.request.markParked();
      ticket.park();
    };
    return this.lockQueues.submit({ ...routed, mayWait: mayWait(submission), propose, onParked });
  }

  /** Sends a command to the leader with `send`, and counts a claim that may wait there. */
  async forward<Reply>(
    submission: InFlightCommand,
    ticket: AdmissionTicket,
    send: (body: Uint8Array) => Promise<Reply>,
  ): Promise<Reply> {
    const { namespace, envelope, bytes } = submission;
    const { wait } = envelope;
    if (wait === undefined || wait.ms === 0) return send(bytes);
    if (!mayWait(submission)) {
      // One millisecond is the shortest wait that always ends with a ticket.
      return send(Buffer.from(JSON.stringify({ ...envelope, wait: { ...wait, ms: 1 } })));
    }
    const endReservation = this.lockQueues.reserve(namespace);
    ticket.park();
    try {
      return await send(bytes);
    } finally {
      endReservation();
    }
  }
}

/**
 * A claim must not wait if other requests wait for its reply: those of the same array, or those in
 * the `LeaderWaitQueue`, which learns from the reply to a repeated attempt that a leader exists.
 */
const mayWait = ({ request, attempts }: InFlightCommand): boolean =>
  !request.isBatched && attempts === 1;
