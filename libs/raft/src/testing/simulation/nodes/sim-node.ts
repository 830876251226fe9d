import type { LogIndex, NodeName } from '@metad/foundation';
import type { ConfChange, ReplicaStatus } from '../../../core/index.js';
import type { DiskFaults } from '../faults/plan.js';
import type { ObservedNodeState } from '../oracle/oracle.js';
import type { SimulatedHost } from '../world/simulated-host.js';

/** The outcome of a proposal: applied at an index, certainly dropped, or unknown. */
export type ProposalOutcome = { readonly index: LogIndex } | 'dropped' | 'unknown';

/**
 * A node in the simulation. `CoreNode` runs only the Raft core, and `FullNode` runs the
 * production driver and log. Each callback passed to a method is called at most once.
 */
export interface SimulatedNode {
  readonly name: NodeName;
  readonly host: SimulatedHost;
  /** Number of disk faults that this node has experienced, by kind. */
  readonly counts: Readonly<Record<string, number>>;
  /** True if the node's log was damaged and has not been repaired yet. */
  readonly damaged: boolean;
  /** The error that last terminated the node's process, or null if there was none. */
  readonly lastTrouble: string | null;
  /** Starts the node's process from the current contents of its disk. */
  start(): void;
  /** Kills the node's process and cuts power to its disk, so unsynced data may be lost. */
  crash(): void;
  propose(data: Uint8Array, done: (fate: ProposalOutcome) => void): void;
  /** Performs a linearizable read. `done` receives null if the read was rejected. */
  read(key: string, done: (value: string | null) => void): void;
  /** Returns the node's Raft state for the invariant checks, or null while the node is down. */
  witness(): ObservedNodeState | null;
  status(): ReplicaStatus | null;
  /** Asks this node to transfer leadership. Does nothing unless the node is the leader. */
  transfer(to: NodeName): void;
  changeMembers(change: ConfChange): void;
  /**
   * Notifies this node that `leader` is down. If `campaign` is true, the node starts an election.
   */
  leaderGone(leader: NodeName, campaign: boolean): void;
  diskFaults(faults: DiskFaults): void;
  /** Makes the node's disk full, so that writes fail, or frees it again. */
  fullDisk(full: boolean): void;
  /** Makes the node's next sync fail, which terminates its process. */
  failSync(): void;
  /** Damages the node's log with a flipped bit or a misdirected write. */
  rot(): void;
  /** Temporarily swaps the node's disk for an empty one. The node must be down. */
  loseDisk(): void;
  /**
   * Undoes a temporary disk swap: crashes the node and mounts its original disk again. Returns
   * false if the original disk is already mounted.
   */
  giveDiskBack(): boolean;
  /** Copies the node's disk for a later rollback. The node must be down. */
  copyDisk(): void;
  /**
   * Crashes the node and replaces its disk with the copy made by `copyDisk`. Returns false if there
   * is no copy, or if the other `nodes` could not detect the rollback.
   */
  putDiskBack(nodes: readonly SimulatedNode[]): boolean;
  /** Multiplies the duration of the node's syncs by `factor`. */
  slowDisk(factor: number): void;
  /** Takes a snapshot now, if entries were applied since the last one. */
  snapshot(): void;
}
