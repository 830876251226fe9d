import { Global, Module } from '@nestjs/common';
import { MemoryGauge } from '../limits/memory/memory-gauge.js';
import { memoryReadings } from '../limits/memory/memory-readings.js';
import { ClockWatch } from '../consensus/comparison/clock-watch.js';
import { StateComparison } from '../consensus/comparison/state-comparison.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { OpenedRaft } from '../consensus/opened-raft.js';
import { LeaseExpiry } from '../consensus/log/lease-expiry.js';
import { PartitionMachines } from '../consensus/partition-machines.js';
import { Quotas } from '../consensus/quotas.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { ProjectionService } from '../projection/projection.service.js';
import { joined, made, orNull } from '../common/made-from.js';
import { NatsHealth } from '../transport/nats/nats-connection.js';
import { NodeFacts } from '../common/node-facts.js';
import { NodeShares } from '../limits/node-shares.js';
import { CLOCK, CONFIGURATION } from '../common/tokens.js';
import { Metrics } from '../telemetry/metrics.js';
import { MetricsController } from './metrics.controller.js';
import { projectionReadings, stateReadings } from './state-readings.js';
import { nodeReadings } from './node-readings.js';
import { raftReadings } from './raft-readings.js';

const numbers = made(
  Metrics,
  { configuration: CONFIGURATION, facts: NodeFacts, nats: NatsHealth },
  ({ configuration, facts, nats }) => {
    const metrics = new Metrics(configuration);
    metrics.expose(nodeReadings(facts, configuration.dataDir, () => nats.connected));
    return metrics;
  },
);

const shares = made(
  NodeShares,
  { quotas: Quotas, clock: CLOCK, metrics: Metrics },
  ({ quotas, clock, metrics }) => {
    const made = new NodeShares(quotas, clock);
    metrics.expose(made.readings);
    return made;
  },
);

const readings = joined(
  {
    metrics: Metrics,
    memory: MemoryGauge,
    raft: OpenedRaft,
    machines: PartitionMachines,
    leases: LeaseExpiry,
    states: StateComparison,
    clocks: ClockWatch,
    projections: orNull(ProjectionService),
  },
  ({ metrics, memory, raft, machines, leases, states, clocks, projections }) => {
    metrics.expose(memoryReadings(memory));
    metrics.expose(raftReadings(raft));
    metrics.expose(stateReadings(machines, states, clocks, leases));
    metrics.expose(projectionReadings(() => projections?.list() ?? []));
  },
);

/** What a node tells about itself in numbers. */
@Global()
@Module({
  imports: [ConsensusModule, ProjectionModule],
  controllers: [MetricsController],
  providers: [numbers, shares, readings],
  exports: [Metrics, NodeShares],
})
export class TelemetryModule {}
