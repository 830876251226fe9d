import type { ServedTables, TablesReading } from '../projection/served-tables.js';
import type { MachineLookup } from './local/machine-lookup.js';
import type { NodeBarrier } from './local/node-barrier.js';

/** Looks up records by key in the in-memory state machines, never in PostgreSQL. */
export type RecordLookup = Pick<MachineLookup, keyof MachineLookup>;
/** Measures how fresh this node's state is, and waits until it is fresh enough for a read. */
export type ReadBarrier = Pick<NodeBarrier, keyof NodeBarrier>;
/** The operations on the PostgreSQL tables that queries use. */
export type ReadModel = Pick<ServedTables, 'select' | 'awaitAbsorbed' | 'lagMs'>;
/** By partition, the last log index that has been written to the PostgreSQL tables. */
export type Checkpoints = TablesReading['at'];
