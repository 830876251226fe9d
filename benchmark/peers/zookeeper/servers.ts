import { mkdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Child, eventually, listening } from '../../../test/cluster/process/child.js';
import { sessionMs } from './client.js';
import type { PeerOptions, PeerServers } from '../peer.js';
import { zookeeperJar } from '../packages.js';
import { parseVersion, withVersion } from '../versions.js';

const clientPorts = [20510, 20511, 20512];
const quorumPorts = [20513, 20514, 20515];
const electionPorts = [20516, 20517, 20518];

/**
 * Starts three ZooKeeper servers with Debian's defaults and 1 GiB of heap each. Follower and
 * session timeouts are raised to 30 minutes, so the cluster keeps its leader while it is paused.
 */
export async function startZookeeper(options: PeerOptions): Promise<PeerServers> {
  const servers = clientPorts.map((_, at) => launch(at, options.directory));
  await Promise.all(servers.map((server, at) => listening(clientPorts[at] as number, server)));
  await eventually('a leader of ZooKeeper', findLeader, 60_000);
  return {
    name: 'zookeeper',
    address: { peer: 'zookeeper', endpoints: clientPorts.map(String) },
    version: withVersion('ZooKeeper', parseVersion(await statusOf(clientPorts[0] as number))),
    guarantees: {
      put: 'fsynced by two of three servers',
      get: 'sync, then get: linearizable but for a leader that does not know it is deposed',
    },
    pids: () => servers.map((server) => server.pid),
    leaders: findLeader,
    stop: async () => void (await Promise.all(servers.map((server) => server.end()))),
  };
}

/** Returns the leader and its epoch, or null until all servers serve (their ports open earlier). */
async function findLeader(): Promise<string | null> {
  const told = await Promise.all(clientPorts.map(statusOf));
  if (!told.every((status) => /^Mode: /m.test(status))) return null;
  const at = told.findIndex((status) => status.includes('Mode: leader'));
  // The upper 32 bits of a zxid are the leader's epoch.
  const number = /^Zxid: 0x([0-9a-f]+)/m.exec(told[at] ?? '')?.[1] ?? '';
  return at < 0 ? null : `z${at + 1}@${number.slice(0, -8)}`;
}

function statusOf(port: number): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  socket.end('srvr');
  return text(socket);
}

function launch(at: number, directory: string): Child {
  const home = join(directory, `z${at + 1}`);
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, 'myid'), `${at + 1}\n`);
  const members = quorumPorts.map(
    (port, i) => `server.${i + 1}=127.0.0.1:${port}:${electionPorts[i]}`,
  );
  const settings = [
    'tickTime=2000',
    'initLimit=10',
    'syncLimit=900',
    `maxSessionTimeout=${sessionMs}`,
    `dataDir=${home}`,
    `clientPort=${clientPorts[at]}`,
    'clientPortAddress=127.0.0.1',
    'admin.enableServer=false',
    ...members,
  ];
  const config = join(home, 'zoo.cfg');
  writeFileSync(config, `${settings.join('\n')}\n`);
  const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
  return Child.start({
    command: 'java',
    args: ['-Xmx1g', '-cp', zookeeperJar, main, config],
    logFile: join(home, 'out.log'),
  });
}
