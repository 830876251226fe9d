import { Injectable } from '@nestjs/common';
import { LOWEST_SERVED_LEVEL, MetadError, PartitionMap } from '@metad/contract';
import { asNodeName, type NodeName, type PartitionId } from '@metad/foundation';
import type { SystemState } from '@metad/state-machine';

/**
 * This node's copy of the cluster state that the system partition stores, without the kind
 * declarations.
 */
export type ClusterState = Omit<SystemState, 'kinds'>;

/**
 * Maps record keys to partitions and holds the cluster state. Both are unknown until this node has
 * applied the system partition up to a feature level at which it serves.
 *
 * Every request is routed by the map, and every entry of a user partition takes its level from the
 * state. No request is therefore decided at a lower level, neither before the raise by `LevelFloor`
 * nor while a starting node replays the levels of the past.
 */
@Injectable()
export class PartitionDirectory {
  private state: ClusterState | null = null;
  private current: PartitionMap | null = null;
  private readonly listeners: ((state: ClusterState) => void)[] = [];

  /**
   * Stores the new cluster state and notifies the listeners. Called whenever partition 0 changes.
   */
  update(state: ClusterState): void {
    if (state.featureLevel < LOWEST_SERVED_LEVEL) return;
    if (state.incarnation !== this.state?.incarnation) this.current = null;
    this.state = state;
    this.current ??= PartitionMap.fromLayout(state.began);
    for (const listener of this.listeners) listener(state);
  }

  onChange(listener: (state: ClusterState) => void): void {
    this.listeners.push(listener);
    if (this.state) listener(this.state);
  }

  get known(): boolean {
    return this.state !== null;
  }

  cluster(): ClusterState {
    if (!this.state) throw clusterStartingError();
    return this.state;
  }

  map(): PartitionMap {
    if (!this.current) throw clusterStartingError();
    return this.current;
  }

  /** Returns the names of the members that have joined the cluster, sorted. */
  members(): readonly NodeName[] {
    return this.cluster().members.flatMap(({ node, disk }) =>
      disk === null ? [] : [asNodeName(node)],
    );
  }

  /** See `PartitionMap.partitionOf`. */
  partitionOf(key: string, isPrefix: boolean, namespace: string): PartitionId {
    return this.map().partitionOf(key, isPrefix, namespace);
  }

  isGathered(namespace: string): boolean {
    return this.map().isGathered(namespace);
  }
}

export const clusterStartingError = (): MetadError =>
  new MetadError(
    'NO_LEADER',
    'the cluster is starting: its partition map is not known yet; retry',
    {
      partition: 0,
      retryAfterMs: 250,
    },
  );
