import type { PartitionId, Term } from '@metad/foundation';
import { encodeJsonLogEntry } from '../../command-codec.js';
import {
  abortPart,
  commitPart,
  highestNeeds,
  type EntryReference,
} from '../transaction-entries.js';
import type { CommitRecord, OpenPart } from '../transactions-view.js';
import type { PartLeader } from './part-leader.js';
import { partName, type TransactionCoordinator } from './transaction-coordinator.js';
import { leaveToSweep } from './transaction-errors.js';
import type { TransactionPorts } from './transaction-ports.js';

/** Maximum number of commit records that one `forget` entry removes. */
const forgottenPerEntryMax = 8_192;
/**
 * While a coordinator keeps preparing new parts in a partition, the sweep asks it about an open part only
 * after this many sweeps. That coordinator is busy and not lost, and questions would slow it down further.
 */
const sweepsForBusyCoordinator = 5;

/** Identifies a transaction's coordinator, which is the leader of its home partition in one term. */
const coordinatorOf = ({ partition, term }: EntryReference): string => `${partition}.${term}`;

/**
 * Finishes the transactions that have lost their coordinator, and removes commit records. A part
 * outside the home is resolved only as the home says, and never because time has passed.
 */
export class TransactionSweeper {
  /** For each open part of a transaction, the number of calls of `sweep` that have found it open. */
  private readonly sweepCounts = new WeakMap<OpenPart, number>();
  /** The names of the tasks that are still running. */
  private readonly running = new Set<string>();

  constructor(
    private readonly ports: TransactionPorts,
    private readonly partLeader: PartLeader,
    private readonly coordinator: TransactionCoordinator,
  ) {}

  /** Starts the work that is due in a partition that this node leads, and returns its promises. */
  sweep(partition: PartitionId): Promise<unknown>[] {
    const machine = this.ports.machine(partition);
    const tasks: Promise<unknown>[] = [];
    const start = (name: string, task: () => Promise<unknown>): void => {
      if (this.running.has(name)) return;
      this.running.add(name);
      tasks.push(
        task()
          .catch(leaveToSweep)
          .finally(() => this.running.delete(name)),
      );
    };
    for (const part of this.findOldParts(machine.transactions.openParts(), machine.appliedTerm())) {
      if (this.coordinator.awaitedPartition(partition, part.index) !== null) continue;
      start(partName(partition, part.index), () => this.resolve(partition, part));
    }
    const finished: CommitRecord[] = [];
    for (const record of machine.transactions.commitRecords()) {
      if (this.coordinator.acknowledgementsOf(record) !== null) finished.push(record);
      else if (this.coordinator.awaitedPartition(partition, record.part) === null) {
        start(partName(partition, record.part), () => this.coordinator.commitOthers(record));
      }
    }
    if (finished.length > 0) {
      start(`${partition}.forget`, () =>
        this.forget(partition, finished.slice(0, forgottenPerEntryMax)),
      );
    }
    return tasks;
  }

  /** Counts a sweep for each part, and returns the parts that may have lost their coordinator. */
  private findOldParts(parts: readonly OpenPart[], term: Term): OpenPart[] {
    const busy = new Set<string>();
    for (const part of parts) {
      if (part.home !== null && !this.sweepCounts.has(part)) busy.add(coordinatorOf(part.home));
    }
    return parts.filter((part) => {
      const sweeps = this.sweepCounts.get(part) ?? 0;
      this.sweepCounts.set(part, sweeps + 1);
      const isBusy = part.home !== null && busy.has(coordinatorOf(part.home));
      return sweeps >= (isBusy ? sweepsForBusyCoordinator : 1) || part.term < term;
    });
  }

  private async resolve(partition: PartitionId, { index, home }: OpenPart): Promise<void> {
    const answer =
      home &&
      (await this.partLeader
        .leaderOf(home.partition)
        .status(home.partition, { home: home.index, part: { partition, index } }));
    if (answer?.status === 'undecided') return;
    const payload =
      answer?.status === 'committed' ? commitPart(index, answer.decision) : abortPart(index);
    await this.partLeader.resolve(partition, payload);
  }

  private async forget(partition: PartitionId, records: readonly CommitRecord[]): Promise<void> {
    const parts = records.map(({ part }) => part);
    const needs = highestNeeds(
      records.flatMap((one) => this.coordinator.acknowledgementsOf(one) ?? []),
    );
    await this.ports.propose(
      partition,
      encodeJsonLogEntry('forget', this.ports.stamp(), { parts, needs }),
    );
  }
}
