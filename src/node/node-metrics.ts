import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { NodeFacts } from '../common/node-facts.js';
import { CONFIGURATION } from '../common/tokens.js';
import type { Configuration } from '../config/configuration.js';
import { ClockWatch } from '../consensus/comparison/clock-watch.js';
import { StateComparison } from '../consensus/comparison/state-comparison.js';
import { LeaseExpiry } from '../consensus/log/lease-expiry.js';
import { OpenedRaft } from '../consensus/opened-raft.js';
import { PartitionMachines } from '../consensus/partition-machines.js';
import { MemoryGauge } from '../limits/memory/memory-gauge.js';
import { memoryReadings } from '../limits/memory/memory-readings.js';
import { NodeShares } from '../limits/node-shares.js';
import { ProjectionService } from '../projection/projection.service.js';
import { Metrics } from '../telemetry/metrics.js';
import { NatsHealth } from '../transport/nats/nats-connection.js';
import { nodeReadings } from './node-readings.js';
import { raftReadings } from './raft-readings.js';
import { projectionReadings, stateReadings } from './state-readings.js';

/** Registers the metrics of the process, its limits, Raft, the state machines and projections. */
@Injectable()
export class NodeMetrics implements OnModuleInit {
  constructor(
    private readonly metrics: Metrics,
    @Inject(CONFIGURATION) private readonly configuration: Configuration,
    private readonly facts: NodeFacts,
    private readonly nats: NatsHealth,
    private readonly shares: NodeShares,
    private readonly memory: MemoryGauge,
    private readonly raft: OpenedRaft,
    private readonly machines: PartitionMachines,
    private readonly states: StateComparison,
    private readonly clocks: ClockWatch,
    private readonly leases: LeaseExpiry,
    @Inject(ProjectionService) private readonly projections: ProjectionService | null,
  ) {}

  onModuleInit(): void {
    const { metrics, nats, projections } = this;
    metrics.expose(nodeReadings(this.facts, this.configuration.dataDir, () => nats.connected));
    metrics.expose(this.shares.readings);
    metrics.expose(memoryReadings(this.memory));
    metrics.expose(raftReadings(this.raft));
    metrics.expose(stateReadings(this.machines, this.states, this.clocks, this.leases));
    metrics.expose(projectionReadings(() => projections?.list() ?? []));
  }
}
