import { MetadError } from '@metad/contract';
import { delay, type PartitionId } from '@metad/foundation';
import { encodeJsonLogEntry } from '../../command-codec.js';
import type { ApplyResult, DryRunResult } from '../../outcome.js';
import type { PartitionStateMachine } from '../../partition-state-machine.js';
import { writesPausedError } from '../../pause/pause-rules.js';
import type { Probe, ProbeAnswer } from '../../references/probe.js';
import { lockKeysOfPrepare } from '../lock-keys.js';
import type { PrepareEntryPayload, ResolveEntryPayload } from '../transaction-entries.js';
import type {
  LockedResult,
  PreparedResult,
  PrepareResult,
  ResolveResult,
} from '../transaction-results.js';
import type { PartStatus } from '../transactions-view.js';
import { KeyQueue } from './key-queue.js';
import { PredecessorWaits } from './predecessor-waits.js';
import { kindsBehindError, notLeaderError, partitionFullError } from './transaction-errors.js';
import type {
  OutcomesRequest,
  PartOperations,
  StatusRequest,
  TransactionPorts,
} from './transaction-ports.js';

/** A `resolve` is repeated while Raft has too many entries in flight, because it releases locks. */
const resolveAttemptsMax = 50;
const resolveRetryMs = 20;

/** Prepares and resolves parts in the partitions that this node leads, for any coordinator. */
export class PartLeader implements PartOperations {
  /** The number of transactions that this node has decided as the leader of their home. */
  readonly decisions = { committed: 0, rejected: 0, aborted: 0 };
  readonly predecessorWaits: PredecessorWaits;
  private readonly queues = new WeakMap<PartitionStateMachine, KeyQueue>();
  /** A repeated call joins the pending one. In the queue, it would wait for its own part. */
  private readonly preparing = new Map<string, Promise<ApplyResult | PreparedResult>>();

  constructor(private readonly ports: TransactionPorts) {
    this.predecessorWaits = new PredecessorWaits(ports.clock);
  }

  /** Returns the operations of a partition's leader, which are local calls if that is this node. */
  leaderOf(partition: PartitionId): PartOperations {
    return this.ports.leads(partition) ? this : (this.ports.peers ?? this);
  }

  queueOf(partition: PartitionId): KeyQueue {
    const machine = this.ports.machine(partition);
    let queue = this.queues.get(machine);
    if (queue === undefined) {
      queue = new KeyQueue(partition, machine.transactions, this.ports.clock);
      this.queues.set(machine, queue);
    }
    return queue;
  }

  prepare(
    partition: PartitionId,
    payload: PrepareEntryPayload,
    onWait?: () => void,
  ): Promise<ApplyResult | PreparedResult> {
    const { home } = payload;
    if (home === null) return this.prepareInTurn(partition, payload, onWait);
    const name = `${home.partition}.${home.index}.${partition}.${'claims' in payload}`;
    const pending =
      this.preparing.get(name) ??
      this.prepareInTurn(partition, payload).finally(() => this.preparing.delete(name));
    this.preparing.set(name, pending);
    return pending;
  }

  async resolve(partition: PartitionId, payload: ResolveEntryPayload): Promise<ResolveResult> {
    const part = this.ledMachine(partition).transactions.openPart(payload.part);
    const result = await this.proposeResolve(partition, payload);
    if (part?.home === null && result.status !== 'unknown') {
      this.decisions[payload.rejection === undefined ? result.status : 'rejected'] += 1;
      // A successor need not wait for the other parts, whose keys stay locked until they are resolved.
      this.predecessorWaits.wake(part.commandId);
    }
    return result;
  }

  async status(partition: PartitionId, { home, part }: StatusRequest): Promise<PartStatus> {
    // A replica that has yet to apply the home's `prepare` would report the part as aborted.
    const machine = await this.currentMachine(partition);
    return machine.transactions.statusOf(home, part);
  }

  async dryRun(partition: PartitionId, payload: PrepareEntryPayload): Promise<DryRunResult> {
    const machine = await this.currentMachine(partition);
    const predict = (): DryRunResult => {
      this.ports.admit(partition, payload, true);
      return machine.dryRunPart(payload, this.ports.stamp());
    };
    return this.ports.inTimeSlice?.(predict) ?? predict();
  }

  async probe(partition: PartitionId, probe: Probe): Promise<ProbeAnswer> {
    const machine = await this.currentMachine(partition);
    // Under older kinds, the partition could go on to delete a target without a probe.
    if (machine.kinds.generation < probe.generation) throw kindsBehindError(partition);
    return machine.probe(probe);
  }

  async awaitOutcomes(
    partition: PartitionId,
    { namespace, commandIds, awaitsArrival, isPausedRead }: OutcomesRequest,
  ): Promise<boolean> {
    const { predecessorWaits } = this;
    const machine = this.ledMachine(partition);
    const isDone = (id: string): boolean =>
      machine.outcomeOf(namespace, id) !== null ||
      (isPausedRead && predecessorWaits.hasReadDuringPause(namespace, id));
    return predecessorWaits.waitFor(commandIds, isDone, awaitsArrival);
  }

  private async prepareInTurn(
    partition: PartitionId,
    payload: PrepareEntryPayload,
    onWait?: () => void,
  ): Promise<ApplyResult | PreparedResult> {
    const { ports } = this;
    const keys = keysToAwait(this.ledMachine(partition), payload);
    const result = await this.queueOf(partition).run<Exclude<PrepareResult, LockedResult>>({
      namespace: payload.namespace,
      keys,
      onWait,
      opensPart: () => true,
      propose: () => {
        const remembered = ports.admit(partition, payload, false);
        if (remembered !== null) return Promise.resolve(remembered);
        const entry = encodeJsonLogEntry('prepare', ports.stamp(), payload);
        return ports.propose(partition, entry) as Promise<PrepareResult>;
      },
    });
    if (result.status === 'full') throw partitionFullError(partition);
    if (result.status === 'paused') throw writesPausedError();
    const isRejected = result.status === undefined && !result.duplicate;
    if (isRejected && payload.home === null) this.decisions.rejected += 1;
    return result;
  }

  private async proposeResolve(
    partition: PartitionId,
    payload: ResolveEntryPayload,
  ): Promise<ResolveResult> {
    for (let attempt = 1; ; attempt += 1) {
      const queue = this.queueOf(partition);
      const entry = encodeJsonLogEntry('resolve', this.ports.stamp(), payload);
      const proposal = this.ports.propose(partition, entry) as Promise<ResolveResult>;
      queue.followResolve(payload.part, proposal);
      try {
        return await proposal;
      } catch (error) {
        const isOverloaded = error instanceof MetadError && error.code === 'OVERLOADED';
        if (!isOverloaded || attempt === resolveAttemptsMax) throw error;
      }
      await delay(this.ports.clock, resolveRetryMs);
    }
  }

  private async currentMachine(partition: PartitionId): Promise<PartitionStateMachine> {
    this.ledMachine(partition);
    await this.ports.linearize(partition);
    return this.ledMachine(partition);
  }

  private ledMachine(partition: PartitionId): PartitionStateMachine {
    if (!this.ports.leads(partition)) throw notLeaderError(partition);
    return this.ports.machine(partition);
  }
}

/**
 * A repeated `prepare` passes the locks and awaits no key, because the entries ahead of it may be
 * waiting for its own part.
 */
function keysToAwait(
  { kinds, transactions }: PartitionStateMachine,
  payload: PrepareEntryPayload,
): string[] {
  const keys = lockKeysOfPrepare(kinds.registry, payload);
  const isLocked = keys.some((key) => transactions.partLocking(payload.namespace, key) !== null);
  return isLocked && transactions.blockerOfPrepare(payload) === null ? [] : keys;
}
