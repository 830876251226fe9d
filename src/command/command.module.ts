import { Module } from '@nestjs/common';
import { partitionId } from '@metad/foundation';
import { MemoryGauge } from '../limits/memory/memory-gauge.js';
import { Door } from '../transport/door.js';
import { joined, made, madeFrom } from '../common/made-from.js';
import { NodeShares } from '../limits/node-shares.js';
import { NatsRequester } from '@metad/client';
import { Metrics } from '../telemetry/metrics.js';
import { CLOCK, SUBJECTS } from '../common/tokens.js';
import { Consensus } from '../consensus/consensus.js';
import { KindsBarrier } from '../consensus/kinds/kinds-barrier.js';
import { KindsUptake } from '../consensus/kinds/kinds-uptake.js';
import { OpenedRaft } from '../consensus/opened-raft.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { PartitionMachines } from '../consensus/partition-machines.js';
import { Quotas } from '../consensus/quotas.js';
import { Admission } from './admission.js';
import { CommandForwarder } from './command-forwarder.js';
import { CommandProposer } from './command-proposer.js';
import { CommandRouter } from './command-router.js';
import { CommandService } from './command.service.js';
import { LeaderSearches } from './leader-search.js';
import { RecordSetting } from './record-setting.js';
import { RefusedCommands } from './refused-commands.js';

/** Longer than the leader's own patience, so that its answer wins over the forwarder's guess. */
const forwardTimeoutMs = 12_000;

const forwarder = made(
  CommandForwarder,
  {
    requester: NatsRequester,
    subjects: SUBJECTS,
    directory: PartitionDirectory,
    clock: CLOCK,
  },
  ({ requester, subjects, directory, clock }) =>
    new CommandForwarder(
      requester,
      subjects,
      forwardTimeoutMs,
      () => directory.cluster().featureLevel,
      clock,
    ),
);

const admission = made(
  Admission,
  {
    directory: PartitionDirectory,
    machines: PartitionMachines,
    clock: CLOCK,
    raft: OpenedRaft,
    memory: MemoryGauge,
    quotas: Quotas,
  },
  ({ directory, machines, clock, raft, memory, quotas }) =>
    new Admission(directory, machines, clock, raft.log, memory, quotas),
);

const service = made(
  CommandService,
  {
    router: CommandRouter,
    consensus: Consensus,
    proposer: CommandProposer,
    forwarder: CommandForwarder,
    searches: LeaderSearches,
    metrics: Metrics,
    shares: NodeShares,
  },
  ({ router, consensus, proposer, forwarder, searches, metrics, shares }) => {
    // How many all namespaces have together, the Raft node counts.
    const places = shares.open('commands', 'commands', Infinity);
    const limits = { metrics, places, pace: shares.pace('commands', 'commandsPerSecond') };
    return new CommandService(router, consensus, proposer, forwarder, searches, limits);
  },
);

const served = joined(
  { door: Door, commands: CommandService, refused: RefusedCommands, clock: CLOCK },
  ({ door, commands, refused, clock }) => {
    commands.onRejected(({ namespace, command, error }) =>
      refused.add({ at: clock.now(), namespace, command, error }),
    );
    door.serve('command', (request) => commands.take(request));
    door.serve('leader.command', (request) =>
      commands.take(request, partitionId(Number(request.names[0]))),
    );
  },
);

/** Stage 1: the way in. */
@Module({
  providers: [
    RefusedCommands,
    forwarder,
    admission,
    madeFrom(CommandProposer, [
      Consensus,
      PartitionDirectory,
      PartitionMachines,
      KindsUptake,
      CLOCK,
      Admission,
    ]),
    service,
    served,
    madeFrom(LeaderSearches, [CLOCK]),
    madeFrom(CommandRouter, [KindsBarrier, PartitionDirectory]),
    madeFrom(RecordSetting, [
      CommandRouter,
      Consensus,
      CommandProposer,
      CommandForwarder,
      LeaderSearches,
      SUBJECTS,
    ]),
  ],
  exports: [CommandService, RecordSetting, CommandForwarder, LeaderSearches, RefusedCommands],
})
export class CommandModule {}
