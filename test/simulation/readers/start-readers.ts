import { seededRandom } from '@metad/foundation';
import { ReaderCluster } from './reader-cluster.js';

/** Returns a simulated cluster, with functions that advance its time until their work is done. */
export async function start() {
  const cluster = new ReaderCluster([1, 2], seededRandom(1));
  const { clock } = cluster;
  const { client } = await cluster.connect();
  const warnings = [];
  /** Advances the time until a promise has settled. */
  const finish = async (promise) => {
    let isSettled = false;
    const settle = () => (isSettled = true);
    promise.then(settle, settle);
    while (!isSettled) await clock.advance(50);
    return promise;
  };
  const open = async (options) => {
    const process = await cluster.connect({ onWarning: ({ code }) => warnings.push(code) });
    const cache = process.client.cache('tenant', options);
    await finish(cache.ready());
    return { ...process, cache, kill: () => process.connection.cut() };
  };
  const wait = (options = {}) => {
    cluster.write();
    return finish(client.waitForReaders('tenant', { timeoutMs: 5_000, ...options }));
  };
  const { readers } = cluster.nodes[1];
  const list = async () => (await finish(readers.list({}))).items;
  const forget = (reader, instance) =>
    finish(readers.forget({ namespace: 'prod', reader, instance }));
  return { cluster, clock, client, warnings, finish, open, wait, list, forget };
}
