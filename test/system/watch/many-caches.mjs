// A service with 200 caches of the kind `site` on one connection. It prints how many records all of them have.
import { connect } from '@nats-io/transport-node';
import { MetadClient } from '../../../dist/libs/client/src/index.js';

const { NATS_URL: servers, NATS_USER: user } = process.env;
const connection = await connect({ servers, user, pass: user, name: 'many-caches' });
const client = await MetadClient.over(connection, {
  namespace: 'prod',
  inboxPrefix: '_INBOX_service',
});
const caches = Array.from({ length: 200 }, () => client.cache('site'));
await Promise.all(caches.map((cache) => cache.ready()));
let printed = null;
setInterval(() => {
  const size = Math.min(...caches.map((cache) => cache.size));
  if (size !== printed) console.log(`all caches have ${size} records`);
  printed = size;
}, 50);
