// A reconciler process for reconcilers.long.spec.ts, whose HTTP server plays the outside system.
import { MetadClient } from '../../../../dist/libs/client/src/index.js';

const { cloudUrl, ...options } = JSON.parse(process.argv[2]);
const metad = await MetadClient.connect(options);

async function callCloud(method, { data }, fence) {
  const query = new URLSearchParams({ cpu: data.cpu, fence, pid: process.pid });
  const response = await fetch(`${cloudUrl}/${data.name}.${data.life}?${query}`, { method });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text;
}

metad.reconcile(
  'workload',
  {
    name: 'provisioner',
    finalizer: 'cloud',
    ttlMs: 4_000,
    onError: (error, id) => console.error(`${id}: ${error.message}`),
  },
  {
    async reconcile(workload, { fence }) {
      return { status: { address: await callCloud('PUT', workload, fence) } };
    },
    async finalize(workload, { fence }) {
      await callCloud('DELETE', workload, fence);
    },
  },
);
