import { connectEtcd } from './etcd/client.js';
import { connectEtcdLibrary } from './etcd/library-client.js';
import { connectEtcdLocks } from './etcd/lock-client.js';
import { connectJetstream } from './jetstream/client.js';
import { connectMetad } from './metad/client.js';
import { connectMetadLibrary } from './metad/library-client.js';
import { connectMetadLocks } from './metad/lock-client.js';
import type { LockClient, PeerAddress, PeerClient, PeerName } from './peer.js';
import { connectZookeeper } from './zookeeper/client.js';

const CONNECT: { readonly [P in PeerName]: (address: PeerAddress) => Promise<PeerClient> } = {
  metad: connectMetad,
  etcd: connectEtcd,
  zookeeper: connectZookeeper,
  jetstream: connectJetstream,
};

const CONNECT_LIBRARY: Partial<typeof CONNECT> = {
  metad: connectMetadLibrary,
  etcd: connectEtcdLibrary,
};

/** The stores that can also be benchmarked through their client library. */
export const libraryPeers: readonly PeerName[] = ['metad', 'etcd'];

export function connectPeer(address: PeerAddress): Promise<PeerClient> {
  const connect = address.client === 'library' ? CONNECT_LIBRARY[address.peer] : undefined;
  return (connect ?? CONNECT[address.peer])(address);
}

/** Connects a contender for locks. Only metad and etcd have a lock client. */
export function connectLocks(address: PeerAddress): Promise<LockClient> {
  if (address.peer === 'metad') return connectMetadLocks(address);
  if (address.peer === 'etcd') return connectEtcdLocks(address);
  throw new Error(`the benchmark has no lock client for ${address.peer}`);
}
