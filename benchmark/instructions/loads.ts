import { seededRandom } from '@metad/foundation';
import { CELL, cells, CLUSTER, slots } from '../control-plane/move-kinds.js';
import { nodeNameOfRecord, tenantOf, tenants } from '../peers/metad/client.js';
import { benchRecords, declarations } from '../peers/metad/records.js';

const VALUE_BYTES = 256;
const ITEMS = 10_000;
const CLUSTERS = 2_000;

export interface Write {
  /** The request without its id and namespace. */
  readonly request: { readonly command: string; readonly [field: string]: unknown };
  /** The number of records that the write must change. */
  readonly changes: number;
}

export interface Load {
  readonly kinds: readonly Record<string, unknown>[];
  /** The number of writes at the start that create the records. */
  readonly inserts: number;
  /** Must be called with consecutive numbers from 0. */
  writeAt(sequence: number): Write;
}

const random = seededRandom(1);

function putItem(record: number, sequence: number): Write {
  const { put: command, data: dataOf } = benchRecords.item;
  const value = sequence.toString(36).padStart(16, '0').padEnd(VALUE_BYTES, 'v');
  const data = dataOf(tenantOf(record), `r${record}`, nodeNameOfRecord(record), value);
  return { request: { command, data }, changes: 1 };
}

function putPair(sequence: number): Write {
  const record = (sequence * 2) % tenants;
  const commands = [record, record + 1].map((one) => ({
    ...putItem(one, sequence).request,
    expect: { exists: true },
  }));
  return { request: { command: 'Transaction', data: { commands } }, changes: 2 };
}

function putCell(record: number): Write {
  const data = { cell: `c${record}`, slots };
  return { request: { command: 'PutCell', data }, changes: 1 };
}

const cellOfCluster = new Map<number, number>();

/** Places a new cluster, or moves an existing one to another cell. */
function putCluster(record: number): Write {
  const from = cellOfCluster.get(record);
  const to = ((from ?? 0) + 1 + random.below(cells - 1)) % cells;
  cellOfCluster.set(record, to);
  const data = { name: `r${record}`, cell: `c${to}`, brokers: 3 };
  const request = { command: 'PutCluster', data, brief: true };
  return { request, changes: from === undefined ? 2 : 3 };
}

/** The writes of the benchmarks `versus` (`commands@256`), `transactions` and `moves`. */
export const LOADS = {
  puts: {
    kinds: [declarations.item],
    inserts: ITEMS,
    writeAt: (at) => putItem(at < ITEMS ? at : random.below(ITEMS), at),
  },
  transactions: {
    kinds: [declarations.item],
    inserts: tenants,
    writeAt: (at) => (at < tenants ? putItem(at, at) : putPair(at)),
  },
  moves: {
    kinds: [CELL, CLUSTER],
    inserts: cells + CLUSTERS,
    writeAt: (at) => (at < cells ? putCell(at) : putCluster(at % CLUSTERS)),
  },
} satisfies Record<string, Load>;

/** Returns the load that this program is to execute, which is its argument. */
export const loadToExecute = (): Load => LOADS[(process.argv[2] ?? 'puts') as keyof typeof LOADS];
