import type { PartitionMap } from '@metad/contract';
import type { ActiveKinds } from '@metad/kinds/rules';
import type { ClusterLineage } from '@metad/state-machine';

/** The incarnation and the layout of the cluster. Both methods throw NO_LEADER until they are `known`. */
export interface ClusterDirectory {
  readonly known: boolean;
  cluster(): ClusterLineage;
  map(): PartitionMap;
  /** Calls `listener` whenever either may have changed, and at once if they are known. */
  onChange(listener: () => void): void;
}

export interface ClusterKinds {
  readonly now: ActiveKinds;
  /** The kinds with which to present past versions. */
  readonly presented: ActiveKinds;
  onChange(listener: () => void): void;
}
