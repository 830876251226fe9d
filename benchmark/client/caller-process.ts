/**
 * Runs callers that each wait for one call at a time. The arguments are the broker's URL, the path of
 * the client library, the operation and a name for this process.
 */
import { pathToFileURL } from 'node:url';
import type * as ClientModule from '@metad/client';
import { namespace } from '../peers/metad/records.js';

export type CallerOperation = keyof typeof OPERATIONS;

export type CallerRequest =
  /** Ends the current callers without waiting for their calls, and starts this many others. */
  | { readonly callers: number }
  /** Returns what has happened since the previous count. */
  | 'count';

export interface CallerCounts {
  readonly completed: number;
  readonly failed: number;
  readonly retries: number;
  readonly lostLocks: number;
}

const lockTtlMs = 5_000;
const [servers = '', library = '', operation, name = ''] = process.argv.slice(2);
const { MetadClient } = (await import(pathToFileURL(library).href)) as typeof ClientModule;

let serial = 0;
const put = (tenantId: string) => {
  serial += 1;
  const data = { tenantId, resourceId: 'r', node: tenantId, value: String(serial) };
  return { command: 'PutItem', data };
};

type Operation = (client: ClientModule.MetadClient, caller: string) => Promise<unknown>;
const OPERATIONS = {
  writes: (client, caller) => client.command('PutItem', put(caller).data),
  transactions: (client, caller) =>
    client.command('Transaction', { commands: [put(caller), put(`${caller}-other`)] }),
  lookups: (client, caller) => client.find('GetItem', { tenantId: caller, resourceId: 'r' }),
  lists: (client) => client.query('ListTenants', { cell: 'listed' }, { limit: 10 }),
  snapshots: async (client) => {
    for await (const { event } of client.watch({ kind: 'tenant' }, { from: 'snapshot' })) {
      if (event === 'snapshot-end') return;
    }
    throw new Error('the watch ended during its snapshot');
  },
} satisfies Record<string, Operation>;

let counts = { completed: 0, failed: 0, retries: 0, lostLocks: 0 };
let stopCallers = (): Promise<void> => Promise.resolve();

/** The callers share their client with the holder of a lock, as a fleet of reconcilers does. */
async function startCallers(callers: number): Promise<void> {
  const onRetry = (): void => void (counts.retries += 1);
  const client = await MetadClient.connect({ servers, namespace, timeoutMs: 60_000, onRetry });
  let isStopped = false;
  serial += 1;
  const lock = await client.lock(`${name}-${serial}`, { ttlMs: lockTtlMs });
  lock.signal.addEventListener('abort', () => void (isStopped || (counts.lostLocks += 1)));
  stopCallers = () => {
    isStopped = true;
    return client.close();
  };
  const run: Operation = OPERATIONS[operation as CallerOperation];
  const loop = async (caller: string): Promise<void> => {
    while (!isStopped) {
      const result = await run(client, caller).then(
        () => 'completed' as const,
        () => 'failed' as const,
      );
      if (!isStopped) counts[result] += 1;
    }
  };
  for (let at = 0; at < callers; at += 1) void loop(`${name}-${at}`);
}

async function answer(request: CallerRequest): Promise<void> {
  if (request !== 'count') {
    await stopCallers();
    await startCallers(request.callers);
  }
  process.send?.(counts satisfies CallerCounts);
  counts = { completed: 0, failed: 0, retries: 0, lostLocks: 0 };
}

process.once('disconnect', () => process.exit());
process.on('message', (request: CallerRequest) => void answer(request));
process.send?.('ready');
