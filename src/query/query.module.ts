import { Module } from '@nestjs/common';
import { partitionId } from '@metad/foundation';
import { Door } from '../transport/door.js';
import { joined, made, madeFrom, orNull } from '../common/made-from.js';
import { NodeShares } from '../limits/node-shares.js';
import { Metrics } from '../telemetry/metrics.js';
import { CLOCK } from '../common/tokens.js';
import { CommandForwarder } from '../command/command-forwarder.js';
import { CommandModule } from '../command/command.module.js';
import { LeaderSearches } from '../command/leader-search.js';
import { Consensus } from '../consensus/consensus.js';
import { KindsBarrier } from '../consensus/kinds/kinds-barrier.js';
import { KnownKinds } from '../consensus/known-kinds.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { PartitionMachines } from '../consensus/partition-machines.js';
import { defaultProjectionSettings } from '../projection/projection-ports.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { ProjectionService } from '../projection/projection.service.js';
import { LeaderLookUps } from './leader-look-ups.js';
import { MachineLookup } from './local/machine-lookup.js';
import { NodeBarrier } from './local/node-barrier.js';
import { QueryEntry } from './query-entry.js';
import { QueryService } from './query-service.js';

const service = made(
  QueryService,
  {
    kinds: KnownKinds,
    machines: PartitionMachines,
    directory: PartitionDirectory,
    consensus: Consensus,
    projections: orNull(ProjectionService),
    clock: CLOCK,
    shares: NodeShares,
  },
  ({ kinds, machines, directory, consensus, projections, clock, shares }) =>
    new QueryService(
      kinds,
      new MachineLookup(machines, directory),
      new NodeBarrier(consensus, directory, clock),
      projections?.tables ?? null,
      shares.open('lists', 'lists', defaultProjectionSettings.queryConnectionsMax),
    ),
);

const lookUps = made(
  LeaderLookUps,
  { searches: LeaderSearches, forwarder: CommandForwarder, consensus: Consensus },
  ({ searches, forwarder, consensus }) =>
    new LeaderLookUps(searches, forwarder, (partition) => {
      const state = consensus.node.status(partition)?.state;
      return state !== 'running' && state !== 'quiet';
    }),
);

const served = joined({ door: Door, queries: QueryEntry }, ({ door, queries }) => {
  door.serve('query', (request) => queries.take(request));
  door.serve('leader.query', (request) =>
    queries.take(request, partitionId(Number(request.names[0]))),
  );
});

/** Stage 6: answers, with the consistency that was asked for. */
@Module({
  imports: [ProjectionModule, CommandModule],
  providers: [
    service,
    lookUps,
    served,
    madeFrom(QueryEntry, [QueryService, LeaderLookUps, KindsBarrier, Metrics]),
  ],
  exports: [QueryService, QueryEntry],
})
export class QueryModule {}
