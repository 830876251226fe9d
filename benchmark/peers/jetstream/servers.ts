import { eventually } from '../../../test/cluster/process/child.js';
import { NatsServer } from '../../../test/cluster/process/nats-server.js';
import { InboxRequester } from '../inbox-requester.js';
import { bucket } from './client.js';
import type { PeerOptions, PeerServers } from '../peer.js';
import { brokerVersion, withVersion } from '../versions.js';

const clientPorts = [20520, 20521, 20522];
const routePorts = [20523, 20524, 20525];

/**
 * Starts three clustered nats-servers (default sync) and a key-value bucket with three replicas.
 */
export async function startJetstream(options: PeerOptions): Promise<PeerServers> {
  const servers = await Promise.all(
    clientPorts.map((clientPort, at) =>
      NatsServer.start({
        name: `js${at + 1}`,
        directory: options.directory,
        clientPort,
        jetstream: true,
        cluster: { name: 'bench', port: routePorts[at] as number, routes: routePorts },
      }),
    ),
  );
  const requester = await InboxRequester.connect(servers.map((server) => server.url));
  const leaders = (): Promise<string | null> => findLeader(requester);
  await makeBucket(requester);
  await eventually("a leader of the bucket's stream", leaders);
  return {
    name: 'jetstream',
    address: { peer: 'jetstream', endpoints: servers.map((server) => server.url) },
    version: withVersion('nats-server', brokerVersion()),
    guarantees: {
      put: 'stored by two of three replicas, without fsync before the answer',
      get: "the stream leader's own copy, without asking a quorum: may be stale after a split",
    },
    pids: () => servers.map((server) => server.pid),
    leaders,
    stop: async () => {
      await requester.close();
      await Promise.all(servers.map((server) => server.stop()));
    },
  };
}

async function makeBucket(requester: InboxRequester): Promise<void> {
  const stream = JSON.stringify({
    name: `KV_${bucket}`,
    subjects: [`$KV.${bucket}.>`],
    num_replicas: 3,
    storage: 'file',
    retention: 'limits',
    discard: 'new',
    max_msgs_per_subject: 1,
    allow_rollup_hdrs: true,
    deny_delete: true,
    allow_direct: false,
  });
  await eventually('a JetStream bucket', async () => {
    const reply = await requester.ask(`$JS.API.STREAM.CREATE.KV_${bucket}`, stream);
    return !reply.string().includes('"error"');
  });
}

interface StreamInfo {
  readonly cluster?: {
    readonly leader?: string;
    readonly replicas?: readonly { readonly current: boolean }[];
  };
}

/** Returns the leader of the stream's Raft group, or null unless both followers are up to date. */
async function findLeader(requester: InboxRequester): Promise<string | null> {
  const reply = await requester.ask(`$JS.API.STREAM.INFO.KV_${bucket}`, '');
  const { leader, replicas = [] } = (JSON.parse(reply.string()) as StreamInfo).cluster ?? {};
  const isFollowed = replicas.length === 2 && replicas.every(({ current }) => current);
  return leader && isFollowed ? leader : null;
}
