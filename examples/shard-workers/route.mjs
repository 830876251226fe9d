import { MetadClient } from '@metad/client';

const servers = process.env.NATS_URL ?? 'nats://127.0.0.1:4222';
const metad = await MetadClient.connect({ servers, namespace: 'prod' });

const router = metad.shardRouter('jobs');
await router.ready();
for (const key of process.argv.slice(2)) {
  const shard = router.resolve(key);
  if (shard === null) console.log(`${key}: the shard map jobs does not exist`);
  else console.log(`${key} is in ${shard.shardId} on ${shard.node}`);
}
await metad.close();
