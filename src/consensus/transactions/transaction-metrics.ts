import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import type { Clock } from '@metad/foundation';
import { TransactionDriver } from '@metad/state-machine';
import { CLOCK } from '../../common/tokens.js';
import { MetricsRegistry } from '../../telemetry/metrics-registry.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';

@Injectable()
export class TransactionMetrics implements OnModuleInit {
  constructor(
    private readonly metricsRegistry: MetricsRegistry,
    private readonly transactionDriver: TransactionDriver,
    private readonly partitionStateMachines: PartitionStateMachines,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  onModuleInit(): void {
    this.metricsRegistry.expose({
      'metad_transactions_total{outcome}': [
        'Transactions over several partitions, and changes of unique values, that this node decided: `committed`, `rejected` by a rule, or `aborted`.',
        () => Object.entries(this.transactionDriver.partLeader.decisions),
      ],
      metad_transaction_hold_seconds_total: [
        'Time for which this node has delayed its decisions, so that the tables could show whole transactions.',
        () => this.transactionDriver.hold.heldMs / 1_000,
      ],
      metad_transaction_oldest_seconds: [
        "Age of the oldest unfinished transaction in this node's replicas, or 0 if there is none.",
        () => this.oldestMs() / 1_000,
      ],
    });
  }

  /** Followers count too, because a partition without a majority has no leader. */
  private oldestMs(): number {
    const now = this.clock.now();
    let oldest = now;
    for (const partition of this.partitionStateMachines.localPartitions()) {
      const { transactions } = this.partitionStateMachines.user(partition);
      const [[part], [record]] = [transactions.openParts(), transactions.commitRecords()];
      oldest = Math.min(oldest, part?.time ?? now, record?.time ?? now);
    }
    return now - oldest;
  }
}
