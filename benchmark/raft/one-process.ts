import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { setTimeout as pause } from 'node:timers/promises';
import {
  asNodeName,
  asPartitionId,
  seededRandom,
  type Clock,
  type NodeName,
  type PartitionId,
} from '@metad/foundation';
import {
  createRaftNode,
  setImmediateScheduler,
  openNodeLog,
  type NodeWriteAheadLog,
  type RaftNode,
} from '@metad/raft';
import { MemoryNetwork, MemoryNodeLog } from '@metad/raft/testing';
import { MapMachine, noSnapshots } from './map-machine.js';

// Measures the CPU time per commit with three nodes in one process. Frames are passed in memory,
// and a RAM disk removes I/O waits. Even the timers run on CPU time, so the result is stable on a
// busy machine.
// node dist/benchmark/raft/one-process.js [--partitions 8] [--outstanding 256] [--commits 200000]
// [--log file|none] [--directory /dev/shm]

const { values } = parseArgs({
  options: {
    partitions: { type: 'string', default: '8' },
    outstanding: { type: 'string', default: '256' },
    commits: { type: 'string', default: '200000' },
    repeat: { type: 'string', default: '3' },
    log: { type: 'string', default: 'file' },
    directory: { type: 'string', default: tmpdir() },
  },
});
const payloadBytes = 256;
const partitions = Number(values.partitions);

const cpuMs = (): number => {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
};

/** Timers run on this process's CPU time, so other processes on the machine do not affect them. */
let nowMs = cpuMs();
const timers = new Set<{ readonly at: number; readonly callback: () => void }>();
const clock: Clock = {
  now: () => Date.now(),
  monotonic: () => nowMs,
  after: (delayMs, callback) => {
    if (delayMs === 0) {
      const soon = setImmediate(callback);
      return () => clearImmediate(soon);
    }
    const timer = { at: nowMs + delayMs, callback };
    timers.add(timer);
    return () => timers.delete(timer);
  },
};

function runTimers(): void {
  nowMs = cpuMs();
  for (const timer of timers) {
    if (timer.at > nowMs) continue;
    timers.delete(timer);
    timer.callback();
  }
  setImmediate(runTimers);
}
const names = ['n1', 'n2', 'n3'].map(asNodeName);
const conf = {
  voters: names,
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};
const makeLog = async (root: string, node: NodeName): Promise<NodeWriteAheadLog> =>
  values.log === 'none'
    ? new MemoryNodeLog()
    : openNodeLog({ directory: join(root, node), clock, cluster: 'bench', node });

async function startNode(
  memoryNetwork: MemoryNetwork,
  root: string,
  self: NodeName,
): Promise<RaftNode> {
  const stop = (error: Error): never => {
    throw error;
  };
  const node = createRaftNode({
    self,
    clock,
    turns: setImmediateScheduler,
    snapshots: noSnapshots,
    log: await makeLog(root, self),
    transport: memoryNetwork.transport(self),
    stateMachine: () => new MapMachine(partitions),
    random: seededRandom(self.charCodeAt(1)),
    onFatal: stop,
    onPartitionStopped: (_partition, error) => stop(error),
    limits: { snapshotEntries: 1e9, spreadMs: 1e9 },
  });
  await node.start();
  for (let id = 1; id <= partitions; id += 1) await node.openPartition(asPartitionId(id), conf);
  return node;
}

/** Commits `commits` entries, with `--outstanding` proposals in flight at a time. */
function load(leaders: ReadonlyMap<PartitionId, RaftNode>, commits: number): Promise<void> {
  const led = [...leaders];
  let started = 0;
  let left = commits;
  return new Promise((resolve, reject) => {
    const lost = (): void => reject(new Error('a leader was lost'));
    const next = (): void => {
      if (started === commits) return;
      const [partition, node] = led[started % led.length] as [PartitionId, RaftNode];
      const data = new Uint8Array(payloadBytes);
      data[0] = started >> 8;
      data[1] = started;
      started += 1;
      node.propose(partition, data, { applied, dropped: lost, unknown: lost });
    };
    const applied = (): void => {
      left -= 1;
      if (left === 0) resolve();
      else next();
    };
    for (let at = 0; at < Number(values.outstanding); at += 1) next();
  });
}

async function leadersOf(nodes: readonly RaftNode[]): Promise<Map<PartitionId, RaftNode>> {
  const leaders = new Map<PartitionId, RaftNode>();
  while (leaders.size < partitions) {
    await pause(500);
    for (const node of nodes) {
      for (const id of node.partitions())
        if (node.leaderOf(id) === node.self) leaders.set(id, node);
    }
  }
  return leaders;
}

async function main(): Promise<void> {
  const root = mkdtempSync(join(values.directory, 'metad-one-'));
  try {
    runTimers();
    const memoryNetwork = new MemoryNetwork(clock);
    const nodes: RaftNode[] = [];
    for (const name of names) nodes.push(await startNode(memoryNetwork, root, name));
    const leaders = await leadersOf(nodes);
    for (let run = 0; run < Number(values.repeat); run += 1) {
      const before = cpuMs();
      await load(leaders, Number(values.commits));
      const cpuMicros = ((cpuMs() - before) * 1000) / Number(values.commits);
      console.log({ cpuMicros: Number(cpuMicros.toFixed(2)) });
    }
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
  process.exit(0);
}

await main();
