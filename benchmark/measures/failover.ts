import { setTimeout as sleep } from 'node:timers/promises';
import { loadKeyHashFunction } from '@metad/contract';
import { connectPeer } from '../peers/clients.js';
import type { EtcdServers } from '../peers/etcd/servers.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { partitionOfRecord } from '../peers/metad/client.js';
import { startMetad } from '../peers/metad/servers.js';
import type { MetadServers } from '../peers/metad/servers.js';
import type { PeerAddress, PeerClient } from '../peers/peer.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import { median } from '../load/rounds.js';
import { countSlow, findSlowCalls } from '../load/slow-calls.js';
import type { VersusOptions } from './versus.js';
import { ensureFolder } from '../load/system-under-test.js';

const everyMs = 10;
/** The default heartbeat interval of both stores. */
const heartbeatMs = 100;
const settleMs = 3_000;
const gapMsMax = 20_000;
const killsWanted = 20;
const frozenSeconds = 8;

/**
 * Measures how long writes are unavailable after a leader is killed with SIGKILL. Sends a write
 * every 10 ms to each group that the killed node led, and reports the longest gap between two
 * acknowledgements from the same group. Then freezes the leader half as often, and counts slow calls.
 */
export async function failover(options: VersusOptions): Promise<FigureReport> {
  const { rounds = killsWanted } = options;
  const metad = await metadGaps(options, rounds);
  const etcd = await etcdGaps(options, rounds);
  const freezes = Math.ceil(rounds / 2);
  const metadSlow = await metadSlowCalls(options, freezes);
  const etcdSlow = await etcdSlowCalls(options, freezes);
  const rows = [
    { name: 'metad, a partition', unit: 'ms', value: median(metad.flat()) },
    { name: 'metad, the slowest partition', unit: 'ms', value: median(metad.map(largest)) },
    { name: 'etcd', unit: 'ms', value: median(etcd) },
    { name: 'metad, the worst of all', unit: 'ms', value: largest(metad.flat()) },
    { name: 'etcd, the worst of all', unit: 'ms', value: largest(etcd) },
    { name: 'metad, frozen leader', unit: 'calls', value: median(metadSlow) },
    { name: 'etcd, frozen leader', unit: 'calls', value: median(etcdSlow) },
  ];
  const note = `median of ${rounds} kills and ${freezes} freezes each; etcd and metad with their default timing`;
  return { what: 'failover', machine: describeMachine(), note, rows };
}

const largest = (values: readonly number[]): number => Math.max(0, ...values);

async function metadGaps(options: VersusOptions, rounds: number): Promise<number[][]> {
  const servers = await startMetad({ ...options, directory: ensureFolder(options, 'metad') });
  const gaps: number[][] = [];
  try {
    for (let round = 0; round < rounds; round += 1) {
      gaps.push(await killMetadLeader(servers, options.partitions));
      console.log(`  metad round ${round + 1}: ${gaps.at(-1)?.join(' ')} ms`);
    }
  } finally {
    await servers.stop();
  }
  return gaps;
}

/** Kills and restarts the node that leads the most partitions. Returns each partition's gap. */
export async function killMetadLeader(
  servers: MetadServers,
  partitions: number,
): Promise<number[]> {
  const { victim, records } = await chooseVictim(servers, partitions);
  const node = servers.nodes[victim];
  if (!node) throw new Error('no node leads a partition');
  const client = await connectPeer(servers.address);
  try {
    const gaps = await gapsDuring(client, records, () => node.signal('SIGKILL'));
    await node.end('SIGKILL');
    await node.start();
    await sleep(settleMs);
    return gaps;
  } finally {
    await client.close();
  }
}

/** Returns the node that leads the most partitions, and one record in each of those partitions. */
async function chooseVictim(servers: MetadServers, partitions: number) {
  await loadKeyHashFunction();
  const led = await Promise.all(
    servers.nodes.map(async ({ name }) => {
      const described = await servers.admin(name, 'partition', 'describe');
      const { items } = described as { items: { partition: number; role: string }[] };
      return items
        .filter(({ partition, role }) => role === 'leader' && partition > 0)
        .map(({ partition }) => partition);
    }),
  );
  const most = Math.max(...led.map((list) => list.length));
  const victim = led.findIndex((list) => list.length === most);
  const wanted = new Set(led[victim]);
  const records: number[] = [];
  for (let record = 0; wanted.size > 0 && record < 1_000; record += 1) {
    if (wanted.delete(partitionOfRecord(record, partitions))) records.push(record);
  }
  return { victim, records };
}

async function etcdGaps(options: VersusOptions, rounds: number): Promise<number[]> {
  const servers: EtcdServers = await startEtcd({ directory: ensureFolder(options, 'etcd') });
  const gaps: number[] = [];
  const client = await connectPeer(servers.address);
  try {
    for (let round = 0; round < rounds; round += 1) {
      const victim = (await servers.leader()) - 1;
      gaps.push(...(await gapsDuring(client, [1], () => void servers.kill(victim))));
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
      const { victim, records } = await chooseVictim(servers, options.partitions);
      const address = { ...servers.address, client: 'library' } as const;
      counts.push(await countWhileFrozen(address, records, servers.nodePids()[victim] as number));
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
      counts.push(await countWhileFrozen(address, [1], servers.pids()[victim] as number));
      console.log(`  etcd freeze ${round + 1}: ${counts.at(-1)} slow calls`);
    }
  } finally {
    await servers.stop();
  }
  return counts;
}

/** Counts the slow calls while a process is stopped. Writes and reads of `records` alternate. */
async function countWhileFrozen(
  address: PeerAddress,
  records: readonly number[],
  pid: number,
): Promise<number> {
  const client = await connectPeer(address);
  const call = (number: number): Promise<boolean> =>
    new Promise((resolve) => {
      const record = records[(number >> 1) % records.length] as number;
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

/** Calls `strike` while writing. Returns each record's longest gap between acknowledged writes. */
async function gapsDuring(
  client: PeerClient,
  records: readonly number[],
  strike: () => void,
): Promise<number[]> {
  const writers = records.map((record) => new Writer(client, record));
  // The pause depends on the time until the next heartbeat, which a fixed delay could bias.
  await sleep(1_000 + Math.random() * heartbeatMs);
  for (const writer of writers) writer.forgetGaps();
  strike();
  const until = performance.now() + gapMsMax;
  await sleep(everyMs * 5);
  while (writers.some((writer) => !writer.resumed) && performance.now() < until) await sleep(50);
  await sleep(500);
  return writers.map((writer) => writer.stop());
}

/** Writes to one record every 10 ms without waiting for replies. */
class Writer {
  private readonly timer: NodeJS.Timeout;
  private last = performance.now();
  private longest = 0;
  private since = 0;

  constructor(client: PeerClient, record: number) {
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
