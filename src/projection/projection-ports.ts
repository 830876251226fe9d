import type { AppliedEntry } from '@metad/eventsourcing';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type {
  EntrySource,
  PgDatabaseOptions,
  ProjectionDefinition,
  ProjectionEventBus,
  RebuildSource,
  RecordsAt,
  TableHints,
} from '@metad/projection';
import type { History } from './schema/schema-register.js';

/** What is to be projected now. The same object as long as nothing of it changes. */
export interface Projected {
  readonly definitions: readonly ProjectionDefinition[];
  /** Of all kinds; 0 before an application applied one. */
  readonly generation: number;
}

/** Where the read model stands in this process: what it projects, and whom it tells. */
export interface ProjectionPorts {
  readonly source: EntrySource & RebuildSource;
  readonly clock: Clock;
  /** Null until the cluster's beginning has been applied here. */
  history(): History | null;
  /** User partitions of this node, ascending. */
  partitions(): readonly PartitionId[];
  /** The cluster's committed index of a partition, or null when it cannot be learned now. */
  committed(partition: PartitionId): Promise<LogIndex | null>;
  /** Null while this node is cut off from a partition's leader, or there is none. */
  leaderOf(partition: PartitionId): string | null;
  /** What this node's own state machine holds now of a kind; of all where null. */
  present(partition: PartitionId, kind: string | null): RecordsAt;
  /** This node's name: jobs are the node's that runs them. */
  readonly node: string;
  /** What the nodes that write the same schema tell one another. */
  readonly hints?: TableHints;
  /** Tells the log which index the tables still need next. */
  hold?(partition: PartitionId, index: number): void;
  /** The bus through which committed events reach the projections. */
  readonly eventBus: ProjectionEventBus;
  /** The other nodes' administration, and this one's: what a job on all nodes works through. */
  readonly peers?: PeerNodes;
  /** Entries whose rows this node has written. Must not throw. */
  readonly onWritten?: (entries: readonly AppliedEntry[]) => void;
  /** What an operator should read. */
  onTrouble(reason: string, error: unknown): void;
}

export interface PeerNodes {
  /** Names of all nodes that hold partitions, sorted. */
  names(): readonly string[];
  /** Throws what the node answers, NO_LEADER when it does not. */
  ask<Reply>(node: string, noun: string, verb: string, body: object): Promise<Reply>;
}

export type ProjectionSettings = Omit<PgDatabaseOptions, 'connectionsMax' | 'applicationName'> & {
  readonly queryConnectionsMax: number;
};

export const defaultProjectionSettings = { queryConnectionsMax: 8, statementTimeoutMs: 30_000 };
