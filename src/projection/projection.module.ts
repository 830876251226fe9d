import { Module } from '@nestjs/common';
import { DiscoveryModule, DiscoveryService } from '@nestjs/core';
import { CqrsModule, EventBus } from '@nestjs/cqrs';
import { logIndex, partitionId } from '@metad/foundation';
import { type ProjectionDefinition, ProjectionRegistry } from '@metad/projection';
import { z } from 'zod';
import { made, madeFrom } from '../common/made-from.js';
import { NodeHints } from '../transport/nats/node-hints.js';
import * as tokens from '../common/tokens.js';
import { Consensus } from '../consensus/consensus.js';
import { PeerAdmin } from '../consensus/membership/peer-admin.js';
import { KnownKinds } from '../consensus/known-kinds.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { PartitionMachines } from '../consensus/partition-machines.js';
import { LiveEventSource } from '../events/live-event-source.js';
import { defaultProjectionSettings, type ProjectionPorts } from './projection-ports.js';
import { OWN_PROJECTIONS, ProjectedKinds } from './projected-kinds.js';
import { ProjectionService } from './projection.service.js';

const readIndexMs = 2_000;
/** The name under which the tables hold the log against compaction. */
const HOLDER = 'projection';

/** Of a cluster with the most partitions, a hint about all of them. */
const hintedMax = 4_096;
const hint = z.object({
  what: z.enum(['written', 'awaited', 'switched']),
  partitions: z.array(z.int().transform(partitionId)).max(hintedMax),
});

const service = made(
  ProjectionService,
  {
    registry: ProjectionRegistry,
    configuration: tokens.CONFIGURATION,
    source: LiveEventSource,
    consensus: Consensus,
    directory: PartitionDirectory,
    machines: PartitionMachines,
    known: KnownKinds,
    program: tokens.PROGRAM_KINDS,
    peerAdmin: PeerAdmin,
    connection: tokens.CONNECTION,
    subjects: tokens.SUBJECTS,
    clock: tokens.CLOCK,
    logger: tokens.LOGGER,
    eventBus: EventBus,
    tracing: tokens.TRACING,
  },
  ({ registry, configuration, source, consensus, directory, machines, known, ...parts }) => {
    const { program, peerAdmin, connection, subjects, clock, logger, eventBus, tracing } = parts;
    const { database } = configuration;
    if (database === null) return null;
    const ports: ProjectionPorts = {
      source,
      clock,
      eventBus: {
        publish: (event) => void eventBus.publish(event),
        isHeard: () => eventBus.subject$.observed,
      },
      ...(tracing && { onWritten: (entries) => tracing.projected(entries) }),
      history: () => (directory.known ? directory.cluster() : null),
      partitions: () => (directory.known ? directory.map().partitions() : []),
      committed: async (partition) => {
        try {
          return await consensus.readIndex(partition, readIndexMs);
        } catch {
          return null; // No leader to ask: whoever wanted to know asks again.
        }
      },
      leaderOf: (partition) => consensus.leaderOf(partition),
      present: (partition, kind) => {
        const machine = machines.user(partition);
        const [index, term] = [machine.appliedIndex(), machine.appliedTerm()];
        return { index, term, time: machine.logTime(), records: machine.records.records(kind) };
      },
      node: configuration.node,
      hints: new NodeHints(
        connection,
        subjects.hints(configuration.cluster, database.schema),
        hint,
      ),
      hold: (partition, index) => consensus.node.holdLog(partition, HOLDER, logIndex(index)),
      peers: {
        names: () => directory.members(),
        ask: (node, noun, verb, body) => peerAdmin.ask(node, noun, verb, body),
      },
      onTrouble: (reason, error) => logger.warn({ stage: 'projection', err: error }, reason),
    };
    const { url, schema } = database;
    const settings = { ...defaultProjectionSettings, url, schema };
    let brought: readonly ProjectionDefinition[] | null = null;
    const all = () => (brought ??= [...registry.definitions(), ...program.projections]);
    const kinds = new ProjectedKinds(all, known);
    const made = new ProjectionService(() => kinds.now(), ports, settings);
    known.onChange(() => made.follow());
    return made;
  },
);

/** Stage 5: the committed log as tables. Provides null where the node runs without a database. */
@Module({
  imports: [DiscoveryModule, CqrsModule.forRoot()],
  providers: [...OWN_PROJECTIONS, service, madeFrom(ProjectionRegistry, [DiscoveryService])],
  exports: [ProjectionService],
})
export class ProjectionModule {}
