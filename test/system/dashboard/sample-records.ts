import { randomUUID } from 'node:crypto';
import { eventually, pause } from '../../fixtures/eventually.js';
import { asOperator } from './tokens.js';

const tenants = ['acme', 'globex', 'initech', 'umbrella'];
const atOnce = 24;

/**
 * Sends a command over HTTP, and retries server errors with the same commandId. Throws unless the
 * response has the `expected` status.
 */
export async function send(
  base: string,
  command: string,
  data: object,
  rest: object = {},
  expected = 200,
): Promise<void> {
  const body = JSON.stringify({ commandId: randomUUID(), data, ...rest });
  const headers = { 'content-type': 'application/json', ...asOperator };
  const url = `${base}/api/v1/commands/prod/${command}`;
  const { status, text } = await eventually(`an answer to ${command}`, async () => {
    const response = await fetch(url, { method: 'POST', headers, body });
    const answer = { status: response.status, text: await response.text() };
    return answer.status < 500 && answer;
  });
  if (status !== expected) throw new Error(`${command}: ${text}`);
}

/** Writes sample records for a small cluster. `acme/db-1` gets several versions. */
export async function fill(base: string, resources: number): Promise<void> {
  for (const tenantId of tenants) {
    await send(base, 'PlaceTenant', { tenantId, cell: 'eu-1', tier: 'gold' });
  }
  const numbers = Array.from({ length: resources }, (_, at) => at + 1);
  while (numbers.length > 0) {
    const some = numbers.splice(0, atOnce);
    await Promise.all(
      some.map((at) => {
        const tenantId = tenants[at % tenants.length];
        const data = { tenantId, resourceId: `db-${at}`, node: `node-${at % 7}`, type: 'db' };
        return send(base, 'AssignResource', { ...data, labels: { zone: 'eu-1a' } });
      }),
    );
  }
  await giveAPast(base);
  await addServiceAndShardMap(base);
}

async function addServiceAndShardMap(base: string): Promise<void> {
  for (const at of [1, 2]) {
    const instance = { instanceId: `c-${at}`, address: `10.0.0.${at}`, port: 8443 };
    await send(base, 'RegisterInstance', { service: 'checkout', ...instance, ttlMs: 3_600_000 });
  }
  const bounds = [0, 2, 3, 4, 8].map((eighths) => eighths * 2 ** 29);
  const shards = ['node-a', 'node-b', 'node-a', 'node-c'].map((node, at) => ({
    shardId: `s${at + 1}`,
    start: bounds[at],
    end: bounds[at + 1],
    node,
  }));
  await send(base, 'CreateShardMap', { map: 'users', keyspace: 'hash', shards });
}

/** Reassigns resources for `forMs` milliseconds, so that the dashboard shows activity. */
export async function trickle(base: string, forMs: number): Promise<void> {
  const until = Date.now() + forMs;
  for (let at = 0; Date.now() < until; at += 1) {
    const tenantId = tenants[at % tenants.length];
    const burst = 2 + Math.round(4 * (1 + Math.sin(at / 12)));
    const moves = Array.from({ length: burst }, (_, nth) =>
      send(base, 'AssignResource', { tenantId, resourceId: `app-${nth}`, node: `node-${at}` }),
    );
    await Promise.all(moves);
    await pause(40);
  }
}

async function giveAPast(base: string): Promise<void> {
  const name = { tenantId: 'acme', resourceId: 'db-1' };
  const meta = { actor: 'scheduler', reason: 'rebalance' };
  await send(base, 'AssignResource', { ...name, node: 'node-a', type: 'db' }, { meta });
  const moved = { ...name, node: 'node-b', type: 'db', labels: { zone: 'eu-1b', tier: 'hot' } };
  await send(base, 'AssignResource', moved, { meta });
  await send(base, 'ClaimOwnership', { ...name, owner: 'worker-17' });
  const stale = { expect: { version: 1 } };
  await send(base, 'AssignResource', { ...name, node: 'node-c' }, stale, 409);
}
