import { setTimeout as sleep } from 'node:timers/promises';
import { loadKeyHashFunction } from '@metad/contract';
import { eventually } from '../../test/cluster/process/child.js';
import type { MetadNode } from '../../test/cluster/process/metad-node.js';
import { connectPeer } from '../peers/clients.js';
import type { EtcdServers } from '../peers/etcd/servers.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { partitionOfNamespace } from '../peers/metad/client.js';
import { startMetad } from '../peers/metad/servers.js';
import type { MetadServers } from '../peers/metad/servers.js';
import type { PeerAddress, PeerClient } from '../peers/peer.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import { median } from '../load/rounds.js';
import { countSlow, findSlowCalls } from '../load/slow-calls.js';
import type { VersusOptions } from './versus.js';
import { ensureFolder } from '../load/system-under-test.js';

const record = 1;
const everyMs = 10;
/** The default heartbeat interval of both stores. */
const heartbeatMs = 100;
const settleMs = 3_000;
const gapMsMax = 20_000;
const killsWanted = 20;
const frozenSeconds = 8;

/**
 * Measures how long writes are unavailable after a leader is killed with SIGKILL. Sends a write
 * every 10 ms, and reports the longest gap between two acknowledgements. Then freezes the leader half as often, and counts slow calls.
 */
export async function failover(options: VersusOptions): Promise<FigureReport> {
  const { rounds = killsWanted } = options;
  const metad = await metadGaps(options, rounds);
  const etcd = await etcdGaps(options, rounds);
  const freezes = Math.ceil(rounds / 2);
  const metadSlow = await metadSlowCalls(options, freezes);
  const etcdSlow = await etcdSlowCalls(options, freezes);
  const rows = [
    { name: 'metad', unit: 'ms', value: median(metad) },
    { name: 'etcd', unit: 'ms', value: median(etcd) },
    { name: 'metad, the worst of all', unit: 'ms', value: largest(metad) },
    { name: 'etcd, the worst of all', unit: 'ms', value: largest(etcd) },
    { name: 'metad, frozen leader', unit: 'calls', value: median(metadSlow) },
    { name: 'etcd, frozen leader', unit: 'calls', value: median(etcdSlow) },
  ];
  const note = `median of ${rounds} kills and ${freezes} freezes each; etcd and metad with their default timing`;
  return { what: 'failover', machine: describeMachine(), note, rows };
}

const largest = (values: readonly number[]): number => Math.max(0, ...values);

async function metadGaps(options: VersusOptions, rounds: number): Promise<number[]> {
  const servers = await startMetad({ ...options, directory: ensureFolder(options, 'metad') });
  const gaps: number[] = [];
  try {
    for (let round = 0; round < rounds; round += 1) {
      gaps.push(await killMetadLeader(servers, options.partitions));
      console.log(`  metad round ${round + 1}: ${gaps.at(-1)} ms`);
    }
  } finally {
    await servers.stop();
  }
  return gaps;
}

/** Kills and restarts the leader of the load's namespace. Returns the longest gap between two writes. */
export async function killMetadLeader(servers: MetadServers, partitions: number): Promise<number> {
  const node = await findLeader(servers, partitions);
  const client = await connectPeer(servers.address);
  try {
    const gap = await gapDuring(client, () => node.signal('SIGKILL'));
    await node.end('SIGKILL');
    await node.start();
    await sleep(settleMs);
    return gap;
  } finally {
    await client.close();
  }
}

async function findLeader(servers: MetadServers, partitions: number): Promise<MetadNode> {
  await loadKeyHashFunction();
  const leaders = await eventually('the leaders', async () => (await servers.leaders?.()) ?? null);
  const leader = leaders.split(' ')[partitionOfNamespace(partitions) - 1];
  return servers.nodes.find(({ name }) => leader?.startsWith(`${name}@`)) as MetadNode;
}

async function etcdGaps(options: VersusOptions, rounds: number): Promise<number[]> {
  const servers: EtcdServers = await startEtcd({ directory: ensureFolder(options, 'etcd') });
  const gaps: number[] = [];
  const client = await connectPeer(servers.address);
  try {
    for (let round = 0; round < rounds; round += 1) {
      const victim = (await servers.leader()) - 1;
      gaps.push(await gapDuring(client, () => void servers.kill(victim)));
      await servers.revive(victim);
      await sleep(settleMs);
      console.log(`  etcd round ${round + 1}: ${gaps.at(-1)} ms`);
    }
  } finally {
    await client.close();
    await servers.stop();
  }
  return gaps;
}

async function metadSlowCalls(options: VersusOptions, rounds: number): Promise<number[]> {
  const servers = await startMetad({
    ...options,
    directory: ensureFolder(options, 'metad-frozen'),
  });
  const counts: number[] = [];
  try {
    for (let round = 0; round < rounds; round += 1) {
      const { pid } = await findLeader(servers, options.partitions);
      const address = { ...servers.address, client: 'library' } as const;
      counts.push(await countWhileFrozen(address, pid));
      console.log(`  metad freeze ${round + 1}: ${counts.at(-1)} slow calls`);
    }
  } finally {
    await servers.stop();
  }
  return counts;
}

/** The client connects only to the followers, which is the best case for etcd. */
async function etcdSlowCalls(options: VersusOptions, rounds: number): Promise<number[]> {
  const servers = await startEtcd({ directory: ensureFolder(options, 'etcd-frozen') });
  const counts: number[] = [];
  try {
    for (let round = 0; round < rounds; round += 1) {
      const victim = (await servers.leader()) - 1;
      const endpoints = servers.address.endpoints.filter((_, at) => at !== victim);
      const address = { ...servers.address, endpoints, client: 'library' } as const;
      counts.push(await countWhileFrozen(address, servers.pids()[victim] as number));
      console.log(`  etcd freeze ${round + 1}: ${counts.at(-1)} slow calls`);
    }
  } finally {
    await servers.stop();
  }
  return counts;
}

/** Counts the slow calls while a process is stopped. Writes and reads of one record alternate. */
async function countWhileFrozen(address: PeerAddress, pid: number): Promise<number> {
  const client = await connectPeer(address);
  const call = (number: number): Promise<boolean> =>
    new Promise((resolve) => {
      const done = (error: Error | null): void => resolve(error === null);
      if (number % 2 === 0) client.put(record, `v${number}`, done);
      else client.get(record, done);
    });
  await findSlowCalls(call, 1 + (Math.random() * heartbeatMs) / 1_000);
  process.kill(pid, 'SIGSTOP');
  try {
    return countSlow(await findSlowCalls(call, frozenSeconds));
  } finally {
    process.kill(pid, 'SIGCONT');
    await sleep(settleMs);
    await client.close();
  }
}

/** Calls `strike` while writing. Returns the longest gap between acknowledged writes. */
async function gapDuring(client: PeerClient, strike: () => void): Promise<number> {
  const writer = new Writer(client);
  // The pause depends on the time until the next heartbeat, which a fixed delay could bias.
  await sleep(1_000 + Math.random() * heartbeatMs);
  writer.forgetGaps();
  strike();
  const until = performance.now() + gapMsMax;
  await sleep(everyMs * 5);
  while (!writer.resumed && performance.now() < until) await sleep(50);
  await sleep(500);
  return writer.stop();
}

/** Writes to one record every 10 ms without waiting for replies. */
class Writer {
  private readonly timer: NodeJS.Timeout;
  private last = performance.now();
  private longest = 0;
  private since = 0;

  constructor(client: PeerClient) {
    let serial = 0;
    this.timer = setInterval(() => {
      serial += 1;
      const sentAt = performance.now();
      client.put(record, `w${process.pid}-${serial}-${sentAt}`, (error) => {
        if (!error) this.acknowledged(sentAt);
      });
    }, everyMs);
  }

  /** True once a write has been acknowledged more than 50 ms after the leader was killed. */
  get resumed(): boolean {
    return this.since > 0 && this.longest > 0 && this.last > this.since + everyMs * 5;
  }

  forgetGaps(): void {
    this.longest = 0;
    this.since = performance.now();
  }

  stop(): number {
    clearInterval(this.timer);
    return Math.round(this.longest);
  }

  private acknowledged(_sentAt: number): void {
    const now = performance.now();
    this.longest = Math.max(this.longest, now - this.last);
    this.last = now;
  }
}
