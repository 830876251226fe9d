import { Injectable, type OnModuleInit } from '@nestjs/common';
import { z } from 'zod';
import type { HistoryCopies } from '@metad/contract';
import { asPartitionId } from '@metad/foundation';
import { countHistoryCopies } from '../../consensus/log/history-copies.js';
import { historyMetrics } from '../../consensus/log/history-metrics.js';
import { HistorySurveyor } from '../../consensus/log/history-surveyor.js';
import { RaftNodeResources } from '../../consensus/raft/raft-node-resources.js';
import { partitionsPerRequestMax } from '../../consensus/replicas/replica-requests.js';
import { MetricsRegistry } from '../../telemetry/metrics-registry.js';
import { EMPTY_BODY_SCHEMA, ReadOnlyAdminOperation } from '../admin-operation.js';
import { partitionNumberSchema } from '../schemas.js';

const holdingsBody = z.strictObject({
  /** The partitions to describe. By default, all partitions on the node are described. */
  partitions: z
    .array(partitionNumberSchema.transform(asPartitionId))
    .max(partitionsPerRequestMax)
    .optional(),
});

/** Reports how many copies of the history exist, through admin operations and metrics. */
@Injectable()
export class HistoryOperations implements OnModuleInit {
  constructor(
    private readonly surveyor: HistorySurveyor,
    private readonly raft: RaftNodeResources,
    private readonly metrics: MetricsRegistry,
  ) {}

  onModuleInit(): void {
    this.metrics.expose(
      historyMetrics(
        () => this.surveyor.copies,
        () => this.raft.archive,
      ),
    );
  }

  /** Asks all members what they hold, and counts the copies of each partition's history. */
  @ReadOnlyAdminOperation('log.copies', EMPTY_BODY_SCHEMA)
  async copies(): Promise<HistoryCopies> {
    return countHistoryCopies(await this.surveyor.survey());
  }

  /** Tells a peer which log entries this node holds. */
  @ReadOnlyAdminOperation('log.holdings', holdingsBody)
  holdings({ partitions }: z.infer<typeof holdingsBody>): object {
    return this.surveyor.describe(partitions);
  }
}
