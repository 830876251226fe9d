import { join } from 'node:path';
import { Child, eventually, listening } from '../../../test/cluster/process/child.js';
import { findLeader } from './client.js';
import type { PeerOptions, PeerServers } from '../peer.js';
import { etcdVersion, withVersion } from '../versions.js';

const clientPorts = [20500, 20501, 20502];
const peerPorts = [20503, 20504, 20505];
const nameOf = (at: number): string => `e${at + 1}`;

/** Starts three etcd nodes with default settings, except for a larger storage quota. */
export async function startEtcd(options: PeerOptions): Promise<EtcdServers> {
  const servers = clientPorts.map((_, at) => launch(at, options.directory));
  await Promise.all(servers.map((server, at) => listening(clientPorts[at] as number, server)));
  const endpoints = clientPorts.map((port) => `http://127.0.0.1:${port}`);
  const cluster: EtcdServers = {
    name: 'etcd',
    address: { peer: 'etcd', endpoints },
    version: withVersion('etcd', etcdVersion()),
    isCompiled: true,
    guarantees: {
      put: 'fsynced by two of three nodes',
      get: 'linearizable (ReadIndex)',
    },
    pids: () => servers.map((server) => server.pid),
    leader: async () => {
      const found = await eventually('a leader of etcd', () => findLeader(endpoints));
      return found.place;
    },
    leaders: async () => {
      const found = await findLeader(endpoints);
      return found && `${nameOf(found.place - 1)}@${found.term}`;
    },
    kill: async (at) => servers[at]?.end('SIGKILL'),
    revive: async (at) => {
      servers[at] = launch(at, options.directory);
      await listening(clientPorts[at] as number, servers[at]);
    },
    stop: async () => void (await Promise.all(servers.map((server) => server.end()))),
  };
  await cluster.leader();
  return cluster;
}

export interface EtcdServers extends PeerServers {
  /** Returns the number of the leading node, from 1 to 3. */
  leader(): Promise<number>;
  kill(at: number): Promise<void>;
  revive(at: number): Promise<void>;
}

function launch(at: number, directory: string): Child {
  const name = nameOf(at);
  const client = `http://127.0.0.1:${clientPorts[at]}`;
  const peer = `http://127.0.0.1:${peerPorts[at]}`;
  const members = peerPorts.map((port, i) => `${nameOf(i)}=http://127.0.0.1:${port}`).join(',');
  const flags = {
    name,
    'data-dir': join(directory, name),
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peer,
    'initial-advertise-peer-urls': peer,
    'initial-cluster': members,
    'quota-backend-bytes': String(8 * 2 ** 30),
    'log-level': 'error',
  };
  return Child.start({
    command: 'etcd',
    args: Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`),
    logFile: join(directory, `${name}.log`),
    env: { ETCD_UNSUPPORTED_ARCH: '' },
  });
}
