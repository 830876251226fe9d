import { Module } from '@nestjs/common';
import { Rounds } from '@metad/foundation';
import { MemoryGauge } from '../../limits/memory/memory-gauge.js';
import { ClockWatch } from '../../consensus/comparison/clock-watch.js';
import { Consensus } from '../../consensus/consensus.js';
import { PartitionDirectory } from '../../consensus/partition-directory.js';
import { joined, orNull } from '../../common/made-from.js';
import { NatsHealth } from '../../transport/nats/nats-connection.js';
import { Stages } from '../../common/stages.js';
import { CLOCK } from '../../common/tokens.js';
import { ProjectionModule } from '../../projection/projection.module.js';
import { ProjectionService } from '../../projection/projection.service.js';
import { Lifecycle } from '../lifecycle.js';
import { HealthChecks } from './health-checks.js';
import { HealthController } from './health.controller.js';

const loopDelayMsMax = 5_000;
const memoryEveryMs = 250;

const PARTS = {
  checks: HealthChecks,
  lifecycle: Lifecycle,
  nats: NatsHealth,
  consensus: Consensus,
  directory: PartitionDirectory,
  clocks: ClockWatch,
  memory: MemoryGauge,
  stages: Stages,
  clock: CLOCK,
  projections: orNull(ProjectionService),
};

/** What each probe asks. Liveness speaks of this process alone: never of quorum or the database. */
const checking = joined(PARTS, (parts) => {
  const { checks, lifecycle, nats, consensus, directory, clocks, memory, projections } = parts;
  checks.register('loop', ['live', 'ready'], () => {
    const late = consensus.node.stats().loopDelayMsMax;
    return { ok: late < loopDelayMsMax, detail: `latest tick came ${Math.round(late)} ms late` };
  });
  checks.register('started', ['startup'], () => ({
    ok: lifecycle.state !== 'starting',
    detail: lifecycle.state,
  }));
  checks.register('serving', ['ready'], () => ({
    ok: lifecycle.state === 'serving',
    detail: lifecycle.state,
  }));
  checks.register('broker', ['ready'], () => ({
    ok: nats.connected,
    detail: nats.connected ? 'connected' : 'disconnected; reconnecting',
  }));
  checks.register('clock', ['ready'], () => {
    const { isOff, offsetMs } = clocks;
    const detail = `${offsetMs} ms from the median of all nodes`;
    return { ok: !isOff, detail: offsetMs === null ? 'too few nodes to compare with' : detail };
  });
  checks.register('memory', ['ready'], () => {
    const state = memory.isFull() ? '; nearly full: no record may grow' : '';
    // Ready all the same: removals must reach it.
    return { ok: true, detail: `${memory.use}${state}` };
  });
  // Also where no command asks: followers grow, and so does a node that reads its log at start.
  const looking = new Rounds(parts.clock, memoryEveryMs, () => void memory.isFull());
  looking.start(0);
  parts.stages.add({ name: 'memory', stop: () => looking.stop() });
  checks.register('partitions', ['ready'], () => {
    const stopped = consensus.node
      .partitions()
      .map((id) => consensus.node.status(id))
      .filter((status) => status?.state === 'stopped' || status?.state === 'corrupt');
    const names = stopped.map((status) => `${status?.partition} (${status?.reason ?? 'stopped'})`);
    if (!directory.known) return { ok: false, detail: 'the partition map is not known yet' };
    return {
      ok: names.length === 0,
      detail: names.length === 0 ? 'all replicas run' : `stopped: ${names.join(', ')}`,
    };
  });
  checks.register('leaders', ['ready'], () => {
    const partitions = consensus.node.partitions();
    const without = partitions.filter((id) => consensus.leaderOf(id) === null);
    const some = `${without.slice(0, 10).join(', ')}${without.length > 10 ? ', …' : ''}`;
    return {
      ok: without.length === 0,
      detail: without.length === 0 ? 'all partitions are led' : `no leader known: ${some}`,
    };
  });
  if (projections === null) return;
  checks.register('projection', ['ready'], () => {
    const troubled = projections.list().filter((status) => status.state !== 'live');
    const names = troubled.map(({ name, state, reason }) => `${name} ${state}: ${reason ?? ''}`);
    // Commands and look-ups by key go on without the tables: a node that lacks them still serves.
    return { ok: true, detail: names.length === 0 ? 'all live' : names.join('; ') };
  });
});

@Module({ imports: [ProjectionModule], controllers: [HealthController], providers: [checking] })
export class HealthModule {}
