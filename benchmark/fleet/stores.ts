import { jetstreamManager } from '@nats-io/jetstream';
import { Kvm, type KV } from '@nats-io/kv';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import { MetadClient } from '@metad/client';
import { NatsServer } from '../../test/cluster/process/nats-server.js';
import { currentBuild } from '../../test/cluster/process/release-builds.js';
import type { VersusOptions } from '../measures/versus.js';
import { connectEtcdPlacements } from '../peers/etcd/placements.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { namespace, placementKind } from '../peers/metad/records.js';
import { startMetad } from '../peers/metad/servers.js';
import type { ReaderPlan } from './reader-process.js';

const brokerPort = 20520;

/** The running servers of a store, and a client that writes placements. */
export interface Store {
  readonly readers: Omit<ReaderPlan, 'count'>;
  readonly pids: readonly number[];
  put(placement: {
    tenantId: string;
    cell: string;
    state: string;
    epoch: number;
  }): Promise<unknown>;
  stop(): Promise<void>;
}

export type MetadStore = Store & { readonly client: MetadClient };

export async function startMetadStore(options: VersusOptions): Promise<MetadStore> {
  const servers = await startMetad({ ...options, projections: false, place: 3 });
  await servers.admin('_any', 'kind', 'apply', { written: placementKind });
  const client = await MetadClient.connect({
    servers: servers.natsUrl,
    namespace,
    timeoutMs: 60_000,
  });
  const placements = client.kind(placementKind);
  return {
    client,
    readers: { store: 'metad', endpoints: [servers.natsUrl], library: currentBuild.client },
    pids: servers.pids(),
    put: (placement) => placements.put(placement),
    stop: () => client.close().then(() => servers.stop()),
  };
}

export async function startEtcdStore(options: VersusOptions): Promise<Store> {
  const servers = await startEtcd(options);
  const { endpoints } = servers.address;
  const client = await connectEtcdPlacements(endpoints[0] ?? '');
  return {
    readers: { store: 'etcd', endpoints },
    pids: servers.pids(),
    put: (placement) => client.put([placement]),
    stop: () => {
      client.close();
      return servers.stop();
    },
  };
}

export async function startNatsStore(
  { directory }: VersusOptions,
  store: 'jetstream' | 'subject',
): Promise<Store> {
  const jetstream = store === 'jetstream';
  const server = await NatsServer.start({
    name: store,
    directory,
    clientPort: brokerPort,
    jetstream,
  });
  const connection = await connect({ servers: server.url });
  const { kind } = placementKind;
  const bucket = jetstream ? await createBucket(connection, kind) : null;
  return {
    readers: { store, endpoints: [server.url] },
    pids: [server.pid],
    put: (placement) => {
      if (bucket) return bucket.put(placement.tenantId, JSON.stringify(placement));
      connection.publish(kind, JSON.stringify(placement));
      return connection.flush();
    },
    stop: () => connection.close().then(() => server.stop()),
  };
}

async function createBucket(connection: NatsConnection, name: string): Promise<KV> {
  const { streams } = await jetstreamManager(connection);
  await streams.add({
    name: `KV_${name}`,
    subjects: [`$KV.${name}.>`],
    // Without a history, a reader that lags would skip the values that have been replaced.
    max_msgs_per_subject: 64,
    // From nats-server 2.15 on, the default is 1,000, and `Kvm.create` cannot change it.
    max_consumers: 10_000,
  });
  return new Kvm(connection).open(name);
}
