import { Inject, Injectable } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import type { NatsSubjectBuilders } from '@metad/contract';
import type { Clock, PartitionId } from '@metad/foundation';
import { parseIncarnation, supersedes } from '@metad/raft';
import {
  InboxDelivery,
  LocalRecordReader,
  SnapshotBarrier,
  WatchSessions,
  type HistoryPorts,
  type InboxOptions,
  type WatchServicePorts,
} from '@metad/reads';
import {
  createNodeInboxPrefix,
  ReplySubjectPolicy,
} from '@metad/settings/broker/reply-subject-policy.js';
import type { Configuration } from '@metad/settings/configuration.js';
import {
  NamedReaders,
  RegisteredModels,
  type IncarnationOrder,
  type RememberedErasures,
} from '@metad/state-machine';
import {
  CLOCK,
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

export const inboxOptionsOf = (
  connection: NatsConnection,
  subjects: NatsSubjectBuilders,
): InboxOptions => ({
  subjectPrefix: subjects.prefix,
  answerPrefix: createNodeInboxPrefix(),
  payloadBytesMax: () => payloadBytesMaxOf(connection),
});

/** Connects `WatchService` to this node's broker and consensus. */
@Injectable()
export class NodeWatchPorts implements WatchServicePorts {
  readonly node: string;
  readonly inboxes: ReplySubjectPolicy;
  readonly inboxDelivery: InboxDelivery;

  constructor(
    readonly sessions: WatchSessions,
    readonly partitions: LocalRecordReader,
    readonly kinds: KindsRefresher,
    readonly snapshotBarrier: SnapshotBarrier,
    readonly readers: NamedReaders,
    readonly models: RegisteredModels,
    @Inject(CLOCK) readonly clock: Clock,
    @Inject(NATS_CONNECTION) connection: NatsConnection,
    @Inject(NATS_SUBJECTS_TOKEN) subjects: NatsSubjectBuilders,
    @Inject(NODE_CONFIGURATION_TOKEN) configuration: Pick<Configuration, 'node' | 'nats'>,
  ) {
    this.node = configuration.node;
    this.inboxes = new ReplySubjectPolicy(configuration.nats.inboxPrefix);
    this.inboxDelivery = new InboxDelivery(
      connection,
      inboxOptionsOf(connection, subjects),
      sessions,
    );
  }
}

/** Connects `ErasureTracker` and `ModelInquiries` to the replicas of this node and its peers. */
@Injectable()
export class NodeHistoryPorts implements HistoryPorts {
  readonly order: IncarnationOrder = {
    startOf: (incarnation) => parseIncarnation(incarnation)?.startedAt ?? 0,
    isLater: (one, other) => supersedes({ incarnation: one }, { incarnation: other }),
  };

  constructor(
    readonly directory: PartitionDirectory,
    readonly records: LocalRecordReader,
    readonly source: ClusterEntrySource,
    @Inject(CLOCK) readonly clock: Clock,
    private readonly locator: ReplicaLocator,
    private readonly machines: PartitionStateMachines,
  ) {}

  readRemembered(partition: PartitionId): Promise<RememberedErasures> {
    return readErasures(this.locator, this.machines, partition);
  }
}
