// Sets up and starts examples/control-plane from this repository's build, which must be the working
// directory. The demo, the benchmark and a system test use it.
import { readFileSync } from 'node:fs';
import type { MetadClient } from '@metad/client';
import { AccountKind, MachineKind } from '../../examples/control-plane/src/metad-kinds.js';
import { parseYamlDocuments } from '@metad/settings/files/yaml-file.js';
import { ServerProcess } from '../dev-cluster/process/server-process.js';
import type { Trace } from './trace.js';

const EXAMPLE = 'examples/control-plane';

export interface ClusterAddresses {
  readonly natsUrl: string;
  readonly databaseUrl: string;
}

/** Calls `work` for the items in order, with at most `concurrency` calls at once. */
export async function forEachConcurrently<Item>(
  items: Iterable<Item>,
  concurrency: number,
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  const queue = [...items].values();
  const run = async (): Promise<void> => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: concurrency }, run));
}

export async function applyKinds(metad: MetadClient): Promise<void> {
  for (const file of ['machines', 'accounts']) {
    for (const { value } of parseYamlDocuments(
      readFileSync(`${EXAMPLE}/kinds/${file}.yaml`, 'utf8'),
    )) {
      await metad.admin('kind.apply', { written: value as object });
    }
  }
}

/** Creates the machines of a trace, and an account for each tenant with twice the quota that it needs. */
export async function createInventory(
  metad: MetadClient,
  { machines, tasks }: Trace,
): Promise<void> {
  const quotas = new Map<string, number>();
  for (const { tenantId, cpu } of tasks.map(({ workload }) => workload)) {
    quotas.set(tenantId, (quotas.get(tenantId) ?? 0) + 2 * cpu);
  }
  await forEachConcurrently(machines, 64, (machine) => metad.kind(MachineKind).put(machine));
  await forEachConcurrently(quotas, 64, ([tenantId, cpuQuota]) =>
    metad.kind(AccountKind).put({ tenantId, cpuQuota, domain: `${tenantId}.example` }),
  );
}

/** Starts an instance of the back end in the namespace `prod`. It is restarted if it dies. */
export const startBackEnd = (
  { natsUrl, databaseUrl }: ClusterAddresses,
  port: number,
  logFile: string,
): Promise<ServerProcess> =>
  ServerProcess.start({
    name: 'the example control plane',
    program: process.execPath,
    args: [`dist/${EXAMPLE}/src/main.js`],
    env: {
      NATS_URL: natsUrl,
      DATABASE_URL: databaseUrl,
      METAD_NAMESPACE: 'prod',
      PORT: String(port),
    },
    logFile,
    readyText: 'Nest application successfully started',
  });
