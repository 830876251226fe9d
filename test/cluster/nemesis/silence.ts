import type { MetadNode } from '../process/metad-node.js';
import type { NatsServer } from '../process/nats-server.js';
import { setDiskDelay } from '../plants/slow-disk-switch.js';
import type { Cluster, NodeLinks } from '../topology/cluster.js';

/** Faults of one node or its zone that close no connection. A zone is a node and its broker. */
export const SILENCES = [
  'frozen-node',
  'cannot-send',
  'cannot-receive',
  'slow-disk',
  'hanging-disk',
  'lost-database',
  'frozen-zone',
  'cut-off-zone',
] as const;

export type Silence = (typeof SILENCES)[number];

export const isOfZone = (silence: Silence): boolean => silence.endsWith('-zone');

const slowFsyncMs = 300;

/** Begins a fault of the node with the index `at`, and returns the function that ends it. */
export function beginSilence(cluster: Cluster, silence: Silence, at: number): () => void {
  const node = cluster.nodes[at] as MetadNode;
  const links = cluster.links[at] as NodeLinks;
  switch (silence) {
    case 'frozen-node':
    case 'frozen-zone': {
      const frozen = silence === 'frozen-zone' ? [node, cluster.brokers[at] as NatsServer] : [node];
      for (const process of frozen) process.signal('SIGSTOP');
      return () => frozen.forEach((process) => process.signal('SIGCONT'));
    }
    case 'cannot-send':
    case 'cannot-receive':
      links.broker.misbehave('one-way', silence === 'cannot-send' ? 'forward' : 'backward');
      return () => links.broker.heal();
    case 'slow-disk':
    case 'hanging-disk':
      setDiskDelay(node.dataDirectory, silence === 'slow-disk' ? slowFsyncMs : Infinity);
      return () => setDiskDelay(node.dataDirectory, 0);
    case 'lost-database':
      links.database.misbehave('stall', 'forward');
      return () => links.database.heal();
    case 'cut-off-zone': {
      const routes = cluster.routes.filter(({ from, to }) => from === at || to === at);
      const proxies = [...routes.map(({ proxy }) => proxy), links.database];
      for (const proxy of proxies) proxy.misbehave('stall', 'forward');
      return () => proxies.forEach((proxy) => proxy.heal());
    }
  }
}
