import type {
  ProjectionTableReader,
  QueryRowsWithPartitionCheckpoints,
} from '../projection/projection-table-reader.js';
import type { LocalReadBarrier } from './local/local-read-barrier.js';

/** The maximum time that a query waits for the node to reach the requested consistency. */
export const consistencyWaitMs = 5_000;

/** Measures how fresh this node's state is, and waits until it is fresh enough for a read. */
export type ReadBarrier = Pick<LocalReadBarrier, keyof LocalReadBarrier>;
/** The operations on the PostgreSQL tables that queries use. */
export type ProjectionTables = Pick<
  ProjectionTableReader,
  'waitUntilOpened' | 'select' | 'frozen' | 'awaitAbsorbed' | 'writtenIndex' | 'lagMs'
>;
/** By partition, the last log index that has been written to the PostgreSQL tables. */
export type ProjectionCheckpointsByPartition = QueryRowsWithPartitionCheckpoints['at'];
