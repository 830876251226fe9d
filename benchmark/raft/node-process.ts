import { createNatsSubjectBuilders } from '@metad/contract';
import {
  asNodeName,
  asPartitionId,
  seededRandom,
  type NodeName,
  type PartitionId,
} from '@metad/foundation';
import {
  createRaftNode,
  setImmediateScheduler,
  NatsTransport,
  openNodeLog,
  type NodeWriteAheadLog,
  type ProposalObserver,
  type RaftNode,
} from '@metad/raft';
import { MemoryNodeLog } from '@metad/raft/testing';
import { systemClock as clock } from '@metad/wire';
import { connect } from '@nats-io/transport-node';
import { MapMachine, noSnapshots } from './map-machine.js';
import type { NodeReport, NodeCommand, Plan } from './plan.js';

// One process of the consensus benchmark: a Raft node with its log and its own load generator.

const plan = JSON.parse(process.env['BENCH_PLAN'] ?? '{}') as Plan;
const at = Number(process.env['BENCH_NODE']);
const names = ['n1', 'n2', 'n3'].map(asNodeName);
const self = names[at] as NodeName;

async function makeLog(): Promise<NodeWriteAheadLog> {
  if (plan.log === 'none') return new MemoryNodeLog();
  const directory = `${plan.directory}/${self}`;
  return openNodeLog({ directory, clock, cluster: 'bench', node: self });
}

async function startNode(): Promise<{ node: RaftNode; transport: NatsTransport }> {
  const connection = await connect({ servers: plan.brokerUrl });
  const random = seededRandom(process.pid);
  const transport = new NatsTransport({
    connection,
    clock,
    random,
    self,
    cluster: 'bench',
    subjects: createNatsSubjectBuilders(`bench${process.ppid}.v1`),
  });
  const node = createRaftNode({
    self,
    log: await makeLog(),
    snapshots: noSnapshots,
    transport,
    stateMachine: () => new MapMachine(plan.partitions),
    clock,
    random,
    turns: setImmediateScheduler,
    onFatal: (error) => {
      throw error;
    },
    onPartitionStopped: (_partition, error) => {
      throw error;
    },
    limits: { snapshotEntries: 1e9 },
  });
  await node.start();
  const voters = [...names];
  const conf = { voters, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  for (let id = 1; id <= plan.partitions; id += 1)
    await node.openPartition(asPartitionId(id), conf);
  return { node, transport };
}

/** Keeps a fixed number of proposals in flight across the partitions that this node leads. */
class Load {
  commits = 0;
  private next = 0;

  constructor(
    private readonly node: RaftNode,
    private readonly led: readonly PartitionId[],
  ) {}

  start(outstanding: number): void {
    for (let at = 0; at < outstanding; at += 1) this.propose();
  }

  private propose(): void {
    const turn = this.next++;
    const partition = this.led[turn % this.led.length] as PartitionId;
    const data = new Uint8Array(plan.payloadBytes);
    const round = Math.floor(turn / this.led.length);
    data[0] = round >> 8;
    data[1] = round;
    this.node.propose(partition, data, this.observer());
  }

  private observer(): ProposalObserver {
    const again = (): void => void setTimeout(() => this.propose(), 10);
    return {
      applied: () => {
        this.commits += 1;
        this.propose();
      },
      dropped: again,
      unknown: again,
    };
  }
}

/** Runs garbage collection and returns the bytes still used by the heap and buffers. */
function heldBytes(): number {
  if (globalThis.gc === undefined) throw new Error('run node with --expose-gc to measure memory');
  globalThis.gc();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const seconds = (usage: NodeJS.CpuUsage): number => (usage.user + usage.system) / 1e6;

async function main(): Promise<void> {
  const { node, transport } = await startNode();
  const mine = node.partitions().filter((id) => id % names.length === at);
  let load: Load | null = null;
  let since = performance.now();
  let cpu = process.cpuUsage();
  let framesSentBefore = transport.stats().framesSent;
  const lead = async (): Promise<void> => {
    const moves: Promise<void>[] = [];
    for (const id of node.partitions()) {
      const to = names[id % names.length] as NodeName;
      if (node.leaderOf(id) !== self || to === self || moves.length === 500) continue;
      moves.push(node.transferLeadership(id, to).catch(() => undefined));
    }
    await Promise.all(moves);
    const led = mine.filter((id) => node.leaderOf(id) === self).length;
    process.send?.({ led, wanted: mine.length });
  };
  const report = (): void => {
    const { framesSent } = transport.stats();
    const now = performance.now();
    const answer: NodeReport = {
      commits: load?.commits ?? 0,
      framesSent: framesSent - framesSentBefore,
      cpuSeconds: seconds(process.cpuUsage(cpu)),
      seconds: (now - since) / 1000,
    };
    if (load !== null) load.commits = 0;
    since = now;
    cpu = process.cpuUsage();
    framesSentBefore = framesSent;
    process.send?.(answer);
  };
  process.on('message', (order: NodeCommand) => {
    if (order.do === 'lead') void lead();
    if (order.do === 'load') {
      load = new Load(node, mine);
      load.start(order.outstanding);
    }
    if (order.do === 'report') report();
    if (order.do === 'weigh') process.send?.(heldBytes());
    if (order.do === 'quit') process.exit(0);
  });
  process.send?.('ready');
}

await main();
