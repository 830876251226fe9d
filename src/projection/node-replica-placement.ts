import { Inject, Injectable } from '@nestjs/common';
import { asNodeName, type PartitionId } from '@metad/foundation';
import { desiredReplicas, isMoving, settledReplicas } from '@metad/state-machine';
import { NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { PartitionDirectory, type ClusterState } from '../consensus/state/partition-directory.js';
import { ReplicaLocator } from '../consensus/replicas/replica-locator.js';
import { LocalEntrySource } from '../events/local-entry-source.js';
import type { ReplicaPlacementView } from './projection-ports.js';

/** Tells the projection engine where the replicas are, according to this node's partition 0. */
@Injectable()
export class NodeReplicaPlacement implements ReplicaPlacementView {
  constructor(
    readonly localSource: LocalEntrySource,
    private readonly locator: ReplicaLocator,
    private readonly directory: PartitionDirectory,
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
  ) {}

  isLocal(partition: PartitionId): boolean {
    return this.locator.isLocal(partition);
  }

  hasHistory(partition: PartitionId): boolean {
    const state = this.placedState();
    if (state === null) return true;
    const node = asNodeName(this.configuration.node);
    return this.isLocal(partition) && settledReplicas(state, partition).includes(node);
  }

  isMoving(partition: PartitionId): boolean {
    const state = this.placedState();
    return state !== null && isMoving(state, partition);
  }

  /** Returns the partition's target, in which new replicas come after those that have settled. */
  standIns(partition: PartitionId): readonly string[] | null {
    const state = this.placedState();
    if (state === null) return null;
    const { voters, learners } = desiredReplicas(state, partition);
    const target = [...voters, ...learners].sort();
    const settled = settledReplicas(state, partition);
    return [
      ...target.filter((node) => settled.includes(node)),
      ...target.filter((node) => !settled.includes(node)),
    ];
  }

  /** Returns the cluster state, or null if the cluster stores no placement. */
  private placedState(): ClusterState | null {
    const state = this.directory.known ? this.directory.cluster() : null;
    return state?.placement === undefined ? null : state;
  }
}
