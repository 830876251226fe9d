import { pathToFileURL } from 'node:url';
import type * as ClientModule from '@metad/client';
import { parseKindDeclaration } from '@metad/kinds/rules';
import type { Build } from '../../../test/cluster/process/release-builds.js';
import { declarations, namespace } from '../../peers/metad/records.js';
import { startMetad } from '../../peers/metad/servers.js';
import type { VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { summarize, type Round } from './summary.js';

const callers = 256;
const burstLength = 5_000;
const roundMs = 400;
const warmUpRounds = 4;

/** A service's role may not call the leaders, and its client need not have the kind's declaration. */
const ROUTES = {
  'to the leaders': { kinds: [parseKindDeclaration(declarations.item, [])] },
  'through any node': { routing: 'any' },
} as const;

const TENANT_OF = {
  'distinct records': (caller: number): string => `tenant-${caller}`,
  'one hot record': (): string => 'hot',
};

let serial = 0;

/** Compares the Node clients of both builds, on the nodes of this build. */
export async function compareClients(builds: Builds, options: VersusOptions): Promise<string[]> {
  const servers = await startMetad({ ...options, projections: false });
  const lines: string[] = [];
  try {
    for (const [route, settings] of Object.entries(ROUTES)) {
      const connect = async ({ client }: Build): Promise<ClientModule.MetadClient> => {
        const { MetadClient } = (await import(pathToFileURL(client).href)) as typeof ClientModule;
        return MetadClient.connect({ servers: servers.natsUrl, namespace, ...settings });
      };
      const clients = {
        current: await connect(builds.current),
        baseline: await connect(builds.baseline),
      };
      for (const [load, tenantOf] of Object.entries(TENANT_OF))
        lines.push(
          ...(await compare(`${load}, ${route}`, clients, tenantOf, options.rounds ?? 16)),
        );
      lines.push(await measureBurst(route, await connect(builds.current)));
      await Promise.all([clients.current.close(), clients.baseline.close()]);
    }
  } finally {
    await servers.stop();
  }
  return lines;
}

async function compare(
  name: string,
  clients: Record<keyof Builds, ClientModule.MetadClient>,
  tenantOf: (caller: number) => string,
  rounds: number,
): Promise<string[]> {
  const rates: Round[] = [];
  const costs: Round[] = [];
  const retriesBefore = clients.current.statistics().retries;
  for (let round = -warmUpRounds; round < rounds; round += 1) {
    const rate = { current: 0, baseline: 0 };
    const cost = { current: 0, baseline: 0 };
    const order = ['current', 'baseline'] as const;
    for (const build of round % 2 === 0 ? order : order.toReversed())
      [rate[build], cost[build]] = await measure(clients[build], tenantOf);
    if (round < 0) continue;
    rates.push(rate);
    costs.push(cost);
  }
  const retries = clients.current.statistics().retries - retriesBefore;
  return [
    `${summarize({ name, quantity: 'throughput', unit: 'per second' }, rates)}; ${retries} retries`,
    summarize({ name, quantity: "client's CPU time", unit: 'µs per command' }, costs),
  ];
}

/** Sends unawaited puts of one record with a new client, and closes the client. */
async function measureBurst(route: string, client: ClientModule.MetadClient): Promise<string> {
  const startedAt = performance.now();
  await Promise.allSettled(Array.from({ length: burstLength }, () => put(client, 'hot')));
  const tookMs = Math.round(performance.now() - startedAt);
  const { failed, retries } = client.statistics();
  await client.close();
  return `${burstLength} unawaited puts of one record, ${route}: ${tookMs} ms, ${failed} failed, ${retries} retries`;
}

function put(client: ClientModule.MetadClient, tenantId: string): Promise<unknown> {
  serial += 1;
  return client.command('PutItem', { tenantId, resourceId: 'r', node: 'n', value: `${serial}` });
}

/** Returns the commands per second, and the microseconds of CPU time that this process spent on each. */
async function measure(
  client: ClientModule.MetadClient,
  tenantOf: (caller: number) => string,
): Promise<[number, number]> {
  const startedAt = performance.now();
  const usage = process.cpuUsage();
  const first = serial;
  const callRepeatedly = async (tenantId: string): Promise<void> => {
    while (performance.now() - startedAt < roundMs) await put(client, tenantId);
  };
  await Promise.all(Array.from({ length: callers }, (_, at) => callRepeatedly(tenantOf(at))));
  const { user, system } = process.cpuUsage(usage);
  const count = serial - first;
  return [(count * 1_000) / (performance.now() - startedAt), (user + system) / count];
}
