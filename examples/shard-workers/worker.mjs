import { once } from 'node:events';
import { MetadClient } from '@metad/client';

const instance = process.argv[2] ?? `worker-${process.pid}`;
const servers = process.env.NATS_URL ?? 'nats://127.0.0.1:4222';
const metad = await MetadClient.connect({ servers, namespace: 'prod' });

metad.shards({ map: 'jobs', service: 'job-workers', instance, ttlMs: 5_000 }, serve);

async function serve({ shard, fence, signal }) {
  console.log(`${instance} serves ${shard.shardId} with fence ${fence}`);
  // A real worker processes the shard's keys here and sends the fence with every write.
  if (!signal.aborted) await once(signal, 'abort');
  console.log(`${instance} stopped ${shard.shardId}`);
}

// Closing the client hands the shards to the other workers without waiting for the time to live.
await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')]);
await metad.close();
