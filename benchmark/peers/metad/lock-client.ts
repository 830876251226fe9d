import { MetadClient } from '@metad/client';
import type { LockClient, PeerAddress } from '../peer.js';
import { namespace } from './records.js';

/** Takes locks through `@metad/client`, with its default time to live. */
export async function connectMetadLocks(address: PeerAddress): Promise<LockClient> {
  const client = await MetadClient.connect({ namespace, servers: address.endpoints });
  return {
    lock: async (name) => {
      const lock = await client.lock(name);
      return () => lock.release();
    },
    close: () => client.close(),
  };
}
