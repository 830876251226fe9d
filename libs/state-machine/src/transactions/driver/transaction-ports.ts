import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { PartitionRouting } from '@metad/kinds/rules';
import type { LogEntryHeaderFields } from '../../command-codec.js';
import type { ApplyResult, DryRunResult } from '../../outcome.js';
import type { PartitionStateMachine } from '../../partition-state-machine.js';
import type { Probe, ProbeAnswer } from '../../references/probe.js';
import type {
  EntryReference,
  PrepareEntryPayload,
  ResolveEntryPayload,
} from '../transaction-entries.js';
import type { PreparedResult, ResolveResult } from '../transaction-results.js';
import type { PartStatus } from '../transactions-view.js';

/** Asks the home about `part`, whose transaction has the part `home` there. */
export interface StatusRequest {
  readonly home: LogIndex;
  readonly part: Pick<EntryReference, 'partition' | 'index'>;
}

/** Asks a leader to wait for the predecessors of a command. */
export interface OutcomesRequest {
  readonly namespace: string;
  readonly commandIds: readonly string[];
  /** `DrivenCommand.awaitsPredecessors`. */
  readonly awaitsArrival: boolean;
  /** True if the command only reads during a pause. Earlier reads of that sort then need no outcome. */
  readonly isPausedRead: boolean;
}

/**
 * The operations of a partition's leader. Arguments and results are JSON. A call may be lost,
 * delayed or repeated, but its promise must settle: with NO_LEADER if no reply arrives.
 */
export interface PartOperations {
  prepare(
    partition: PartitionId,
    payload: PrepareEntryPayload,
  ): Promise<ApplyResult | PreparedResult>;
  resolve(partition: PartitionId, payload: ResolveEntryPayload): Promise<ResolveResult>;
  status(partition: PartitionId, request: StatusRequest): Promise<PartStatus>;
  dryRun(partition: PartitionId, payload: PrepareEntryPayload): Promise<DryRunResult>;
  probe(partition: PartitionId, probe: Probe): Promise<ProbeAnswer>;
  /** Resolves with true once all of the commands have an outcome, or with false if the wait ends first. */
  awaitOutcomes(partition: PartitionId, request: OutcomesRequest): Promise<boolean>;
}

/** What a `TransactionDriver` needs of its node. Every expected failure is a `MetadError`. */
export interface TransactionPorts {
  readonly clock: Clock;
  /** Reaches the `partLeader` of the node that leads a partition. Not needed if this node leads all. */
  readonly peers?: PartOperations;
  leads(partition: PartitionId): boolean;
  /** Returns true if this node knows of no leader of a partition. The answer may be outdated. */
  lacksLeader?(partition: PartitionId): boolean;
  /** Returns all user partitions of the cluster. */
  partitions(): readonly PartitionId[];
  partitionOf(routing: PartitionRouting, namespace: string): PartitionId;
  /** Returns this node's replica, or throws if there is none. */
  machine(partition: PartitionId): PartitionStateMachine;
  /** Returns the header of a new entry. That of a command depends on its `namespace`. */
  stamp(namespace?: string): LogEntryHeaderFields;
  /**
   * Appends entries in the order of the calls, and resolves with the state machine's result. Any
   * error but OUTCOME_UNKNOWN means that the entry will never commit.
   */
  propose(partition: PartitionId, entry: Uint8Array): Promise<unknown>;
  /** Waits until this node's replica has the current kinds and every entry committed before the call. */
  linearize(partition: PartitionId): Promise<unknown>;
  /** Runs a dry run when the node has time for it. By default, it runs at once. */
  inTimeSlice?(dryRun: () => DryRunResult): Promise<DryRunResult>;
  /** Runs `read`, and throws unless the whole cluster was paused from its start to its end. */
  readDuringPause?(read: () => Promise<ApplyResult>): Promise<ApplyResult>;
  /** Returns an index that covers every committed entry of any partition. */
  readIndex(partition: PartitionId): Promise<LogIndex>;
  /**
   * Runs directly before a part is proposed or evaluated, and throws if the part exceeds a limit.
   * May return the remembered result of a retry, which is then not logged.
   */
  admit(
    partition: PartitionId,
    payload: PrepareEntryPayload,
    isDryRun: boolean,
  ): ApplyResult | null;
}
