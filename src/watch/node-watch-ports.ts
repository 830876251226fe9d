import { Inject, Injectable } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import type { NatsSubjectBuilders } from '@metad/contract';
import type { Clock, PartitionId } from '@metad/foundation';
import { parseIncarnation, supersedes } from '@metad/raft';
import { SnapshotBarrier, type InboxOptions, type WatchPorts } from '@metad/reads';
import {
  createNodeInboxPrefix,
  ReplySubjectPolicy,
} from '@metad/settings/broker/reply-subject-policy.js';
import type { Configuration } from '@metad/settings/configuration.js';
import type { IncarnationOrder, RememberedErasures } from '@metad/state-machine';
import type { Logger } from '../common/logger.js';
import {
  CLOCK,
  LOGGER,
  NATS_CONNECTION,
  NATS_SUBJECTS_TOKEN,
  NODE_CONFIGURATION_TOKEN,
} from '../common/tokens.js';
import { KindsRefresher } from '../consensus/kinds/kinds-refresher.js';
import { readErasures } from '../consensus/replicas/read-erasures.js';
import { ReplicaLocator } from '../consensus/replicas/replica-locator.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import { ClusterEntrySource } from '../events/cluster-entry-source.js';
import { payloadBytesMaxOf } from '../transport/nats/broker-limits.js';
import { NodeReaderPorts } from './readers/node-reader-ports.js';
import { WatchConcurrencyLimits } from './watch-concurrency-limits.js';

export const inboxOptionsOf = (
  connection: NatsConnection,
  subjects: NatsSubjectBuilders,
): InboxOptions => ({
  subjectPrefix: subjects.prefix,
  answerPrefix: createNodeInboxPrefix(),
  payloadBytesMax: () => payloadBytesMaxOf(connection),
});

/** Connects `WatchEngine` to this node's broker, consensus and replicas. */
@Injectable()
export class NodeWatchPorts implements WatchPorts {
  readonly node: string;
  readonly usesTimers = true;
  readonly inboxes: ReplySubjectPolicy;
  readonly inboxOptions: InboxOptions;
  readonly incarnationOrder: IncarnationOrder = {
    startOf: (incarnation) => parseIncarnation(incarnation)?.startedAt ?? 0,
    isLater: (one, other) => supersedes({ incarnation: one }, { incarnation: other }),
  };

  constructor(
    readonly directory: PartitionDirectory,
    readonly kinds: KindsRefresher,
    readonly source: ClusterEntrySource,
    readonly snapshotBarrier: SnapshotBarrier,
    readonly readerPorts: NodeReaderPorts,
    readonly slots: WatchConcurrencyLimits,
    @Inject(CLOCK) readonly clock: Clock,
    @Inject(LOGGER) readonly logger: Logger,
    @Inject(NATS_CONNECTION) readonly connection: NatsConnection,
    @Inject(NATS_SUBJECTS_TOKEN) subjects: NatsSubjectBuilders,
    @Inject(NODE_CONFIGURATION_TOKEN) configuration: Pick<Configuration, 'node' | 'nats'>,
    private readonly locator: ReplicaLocator,
    private readonly machines: PartitionStateMachines,
  ) {
    this.node = configuration.node;
    this.inboxes = new ReplySubjectPolicy(configuration.nats.inboxPrefix);
    this.inboxOptions = inboxOptionsOf(connection, subjects);
  }

  readRemembered(partition: PartitionId): Promise<RememberedErasures> {
    return readErasures(this.locator, this.machines, partition);
  }
}
