/**
 * Runs callers that each wait for one call at a time. The arguments are the broker's URL, the path of
 * the client library, the operation, a name for this process and the number of tenants.
 */
import { pathToFileURL } from 'node:url';
import type * as ClientModule from '@metad/client';
import { namespace } from '../peers/metad/records.js';

export type CallerOperation = keyof typeof OPERATIONS;

export type CallerRequest =
  /** Adds callers. A lower number ends all callers, and starts others on a new client with a new lock. */
  | { readonly callers: number }
  /** Returns what has happened since the previous count. */
  | 'count';

export interface CallerCounts {
  readonly completed: number;
  readonly failed: number;
  readonly retries: number;
  readonly lostLocks: number;
}

const [servers = '', library = '', operation, name = '', tenants] = process.argv.slice(2);
const tenantCount = Number(tenants);
const { MetadClient } = (await import(pathToFileURL(library).href)) as typeof ClientModule;

let serial = 0;
const put = (tenantId: string) => {
  serial += 1;
  const data = { tenantId, resourceId: 'r', node: tenantId, value: String(serial) };
  return { command: 'PutItem', data };
};

type Operation = (client: ClientModule.MetadClient, caller: string, at: number) => Promise<unknown>;
const OPERATIONS = {
  writes: (client, caller) => client.command('PutItem', put(caller).data),
  transactions: (client, caller) =>
    client.command('Transaction', { commands: [put(caller), put(`${caller}-other`)] }),
  lookups: (client, _, at) => client.query('GetTenant', { tenantId: `tenant-${at % tenantCount}` }),
  lists: (client) => client.query('ListTenants', { cell: 'listed' }, { limit: 10 }),
  snapshots: async (client) => {
    for await (const { event } of client.watch({ kind: 'tenant' }, { from: 'snapshot' })) {
      if (event === 'snapshot-end') return;
    }
    throw new Error('the watch ended during its snapshot');
  },
} satisfies Record<string, Operation>;

let counts = { completed: 0, failed: 0, retries: 0, lostLocks: 0 };
let fleetCount = 0;

/** The callers share their client with the holder of a lock, as a fleet of reconcilers does. */
interface Fleet {
  readonly client: ClientModule.MetadClient;
  callers: number;
  isStopped: boolean;
}

async function connectFleet(): Promise<Fleet> {
  const state = { callers: 0, isStopped: false };
  const onRetry = (): void => {
    // A closed client of release 0.6 repeats some calls without a pause. Throwing here ends them.
    if (state.isStopped) throw new Error('the callers have stopped');
    counts.retries += 1;
  };
  const client = await MetadClient.connect({ servers, namespace, timeoutMs: 60_000, onRetry });
  fleetCount += 1;
  const lock = await client.lock(`${name}-${fleetCount}`);
  lock.signal.addEventListener('abort', () => {
    if (state.isStopped) void lock.release();
    else counts.lostLocks += 1;
  });
  return Object.assign(state, { client });
}

async function callRepeatedly(own: Fleet, caller: number): Promise<void> {
  const run: Operation = OPERATIONS[operation as CallerOperation];
  while (!own.isStopped) {
    const result = await run(own.client, `${name}-${caller}`, caller).then(
      () => 'completed' as const,
      () => 'failed' as const,
    );
    if (!own.isStopped) counts[result] += 1;
  }
}

let fleet = await connectFleet();

async function setCallers(callers: number): Promise<void> {
  if (callers < fleet.callers) {
    fleet.isStopped = true;
    await fleet.client.close();
    fleet = await connectFleet();
  }
  for (; fleet.callers < callers; fleet.callers += 1) void callRepeatedly(fleet, fleet.callers);
}

async function answer(request: CallerRequest): Promise<void> {
  if (request !== 'count') await setCallers(request.callers);
  process.send?.(counts satisfies CallerCounts);
  counts = { completed: 0, failed: 0, retries: 0, lostLocks: 0 };
}

process.once('disconnect', () => process.exit());
process.on('message', (request: CallerRequest) => void answer(request));
process.send?.('ready');
