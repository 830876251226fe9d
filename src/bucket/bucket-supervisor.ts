import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { SYSTEM_PARTITION, type BucketSettings } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import type { Clock } from '@metad/foundation';
import { declaredBucketsOf } from '@metad/state-machine';
import { LifecycleHooks } from '../common/lifecycle-hooks.js';
import type { Logger } from '../common/logger.js';
import { CLOCK, LOGGER } from '../common/tokens.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { MemoryPressureDetector } from '../limits/memory/memory-pressure-detector.js';
import { MetricsRegistry } from '../telemetry/metrics-registry.js';
import { BucketConnector } from './bucket-connector.js';
import { BucketFeedSource } from './bucket-feed-source.js';
import { bucketMetrics } from './bucket-metrics.js';
import type { BucketPorts } from './bucket-ports.js';
import { BucketWriter } from './bucket-writer.js';

/** Runs a writer for each declared bucket while this node leads partition 0. */
@Injectable()
export class BucketSupervisor implements OnModuleInit {
  private running: readonly BucketWriter[] = [];
  private hasStarted = false;

  constructor(
    private readonly consensus: ConsensusService,
    private readonly directory: PartitionDirectory,
    private readonly connector: BucketConnector,
    private readonly feeds: BucketFeedSource,
    private readonly memory: MemoryPressureDetector,
    private readonly hooks: LifecycleHooks,
    private readonly metrics: MetricsRegistry,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  /** The writers of this node, in the order of their buckets' names. */
  get writers(): readonly BucketWriter[] {
    return this.running;
  }

  /** False while the node is starting or stopping, when it has no writers even as the leader. */
  get isActive(): boolean {
    return this.hasStarted;
  }

  onModuleInit(): void {
    this.metrics.expose(bucketMetrics(() => this.running));
    this.directory.onChange(() => this.reconcile());
    this.consensus.node.onLeaderChange(({ partition }) => {
      if (partition === SYSTEM_PARTITION) this.reconcile();
    });
    this.hooks.add({
      name: 'buckets',
      start: async () => {
        this.hasStarted = true;
        this.reconcile();
      },
      stop: async () => {
        this.hasStarted = false;
        this.reconcile();
        this.connector.close();
      },
    });
  }

  portsFor(bucket: BucketSettings): BucketPorts {
    return {
      clock: this.clock,
      incarnation: this.directory.cluster().incarnation,
      declaredBuckets: () => declaredBucketsOf(this.directory.cluster()),
      openStream: (name) => this.connector.openStream(name),
      openFeed: () => this.feeds.open(bucket),
      isMemoryFull: () => this.memory.isFull(),
      appliedCount: () => this.consensus.node.stats().applied,
    };
  }

  private reconcile(): void {
    const { directory, running: before } = this;
    const writes = this.hasStarted && directory.known && this.consensus.serves(SYSTEM_PARTITION);
    const declarations = writes ? declaredBucketsOf(directory.cluster()).items : [];
    this.running = declarations.map(
      (declaration) =>
        before.find((writer) => isJsonEqual(writer.declaration, declaration)) ??
        new BucketWriter(declaration, this.portsFor(declaration), this.logger),
    );
    for (const writer of before) if (!this.running.includes(writer)) writer.stop();
    for (const writer of this.running) if (!before.includes(writer)) writer.start();
  }
}
