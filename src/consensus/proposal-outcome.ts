import { MetadError } from '@metad/contract';
import type { LogIndex, NodeName, PartitionId, Term } from '@metad/foundation';
import type { ProposalDropReason, ProposalObserver } from '@metad/raft';

const retryAfterMs = 100;

/**
 * The client error for each reason why Raft drops a proposal. In every case the command had no
 * effect.
 */
const DROPPED: Readonly<Record<ProposalDropReason, { code: MetadError['code']; message: string }>> =
  {
    notLeader: {
      code: 'NOT_LEADER',
      message: 'another node leads this partition; send the request to that node',
    },
    noLeader: { code: 'NO_LEADER', message: 'this partition has no leader now; retry' },
    replaced: {
      code: 'NO_LEADER',
      message: 'the leader changed before the command was committed; retry',
    },
    transferring: {
      code: 'NO_LEADER',
      message: 'leadership of this partition is being transferred; retry',
    },
    stopping: {
      code: 'NOT_LEADER',
      message: 'this node is stopping; send the request to another node',
    },
    overloaded: {
      code: 'OVERLOADED',
      message:
        'too many commands are in flight (inFlightPerPartitionMax, inFlightPerNodeMax); retry later',
    },
    storageFull: {
      code: 'STORAGE_FULL',
      message: 'the leader or a majority of the nodes has no disk space left for the log',
    },
    invalid: {
      code: 'INVALID_ARGUMENT',
      message: 'the membership change is not valid for the current Raft configuration',
    },
    tooLarge: {
      code: 'TOO_LARGE',
      message:
        'the command is too large to replicate between nodes (see max_payload of the broker)',
    },
    noPartition: { code: 'PARTITION_MOVED', message: 'this node has no replica of the partition' },
  };

export function proposalDroppedError(
  partition: PartitionId,
  reason: ProposalDropReason,
  leader: NodeName | null,
): MetadError {
  const { code, message } = DROPPED[reason];
  return new MetadError(code, message, { partition, leader, retryAfterMs });
}

export function outcomeUnknownError(
  partition: PartitionId,
  reason: string,
  delayMs = retryAfterMs,
): MetadError {
  const message = `${reason}; the command may or may not take effect: retry with the same commandId`;
  return new MetadError('OUTCOME_UNKNOWN', message, { partition, retryAfterMs: delayMs });
}

/**
 * Converts the callbacks that report a Raft proposal's fate (applied, dropped or unknown) into one
 * promise. `R` is the type of the state machine's result.
 */
export class ProposalResultPromise<R> implements ProposalObserver {
  readonly promise: Promise<R>;
  private resolve!: (result: R) => void;
  private reject!: (error: MetadError) => void;

  constructor(private readonly partition: PartitionId) {
    this.promise = new Promise<R>((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  applied(result: unknown, _index: LogIndex, _term: Term): void {
    this.resolve(result as R);
  }

  dropped(reason: ProposalDropReason, leader: NodeName | null): void {
    this.reject(proposalDroppedError(this.partition, reason, leader));
  }

  unknown(reason: string): void {
    this.reject(outcomeUnknownError(this.partition, reason));
  }
}
