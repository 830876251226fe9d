// Runs a local cluster and the example control plane, with generated machines and workloads.
import { join } from 'node:path';
import { MetadClient } from '@metad/client';
import { WorkloadKind } from '../../examples/control-plane/src/metad-kinds.js';
import { runLauncher } from '../dev-cluster/launcher/run-launcher.js';
import { nextFreePort } from '../dev-cluster/process/free-port.js';
import { applyKinds, createInventory, forEachConcurrently, startBackEnd } from './control-plane.js';
import { generateTrace } from './trace.js';

// The generated records must not reach a broker or database that the shell is set up for.
for (const name of Object.keys(process.env)) {
  if (/^(NATS|DATABASE|METAD)_/.test(name) && name !== 'NATS_SERVER') delete process.env[name];
}

await runLauncher(
  ['--data', 'examples/control-plane/data', ...process.argv.slice(2)],
  async (cluster, dataDir) => {
    await generateRecords(cluster.natsUrl);
    const port = await nextFreePort(3000);
    const backEnd = await startBackEnd(cluster, port, join(dataDir, 'control-plane.log'));
    const url = `http://127.0.0.1:${port}`;
    const put = (path: string, data: object): string =>
      `curl -X PUT ${url}/${path} -H content-type:application/json -d '${JSON.stringify(data)}'`;
    return {
      stop: () => backEnd.stop(),
      suggestions: [
        `curl ${url}/workloads/t1/w1   # waits until a machine has room for it`,
        put('machines/large', { cpu: 128, memory: 512 }),
        put('machines/m1', { cpu: 64, memory: 256, draining: true }),
        `curl -X DELETE ${url}/workloads/t2/w2`,
      ],
    };
  },
);

/** Leaves the records of an earlier run as they are. */
async function generateRecords(servers: string): Promise<void> {
  const metad = await MetadClient.connect({ servers, namespace: 'prod', timeoutMs: 60_000 });
  try {
    await applyKinds(metad);
    const workloads = metad.kind(WorkloadKind);
    const existing = workloads.cache({ consistency: 'linearizable' });
    await existing.ready();
    if (existing.size > 0) return;
    const trace = generateTrace(24, 8);
    await createInventory(metad, trace);
    await forEachConcurrently(trace.tasks, 16, ({ workload }) => workloads.put(workload));
  } finally {
    await metad.close();
  }
}
