import { systemClock as clock } from '../../../dist/libs/wire/src/system-clock.js';
import { seededRandom } from '../../../dist/libs/foundation/src/index.js';
import {
  createRaftNode,
  setImmediateScheduler,
  openNodeLog,
  openSnapshotStore,
} from '../../../dist/libs/raft/src/index.js';
import { MemoryNetwork } from '../../../dist/libs/raft/src/testing/memory/memory-network.js';

// The process that kill-loop.long.spec.ts kills: one replica on the real file system. It prints the
// highest number that it recovered, then proposes consecutive numbers and prints each acknowledged
// one.

const directory = process.argv[2];

/** State machine that keeps the highest applied number, and throws if a number is skipped. */
class Counter {
  held = 0;
  #applied = 0;

  apply(entry) {
    this.#applied = entry.index;
    if (entry.kind !== 'command') return null;
    const number = Number(Buffer.from(entry.data).toString().split(' ')[0]);
    if (number > this.held + 1) throw new Error(`${number} follows ${this.held}`);
    this.held = Math.max(this.held, number);
    return number;
  }

  appliedIndex() {
    return this.#applied;
  }

  capture() {
    const state = Buffer.from(JSON.stringify([this.held, this.#applied]));
    const chunks = async function* () {
      yield state;
    };
    return { index: this.#applied, chunks, release: () => undefined };
  }

  async restore(_meta, chunks) {
    const parts = [];
    for await (const chunk of chunks) parts.push(Buffer.from(chunk));
    [this.held, this.#applied] = JSON.parse(Buffer.concat(parts).toString());
  }
}

const counter = new Counter();
const log = await openNodeLog({ directory, cluster: 'c', node: 'n1', clock, segmentBytes: 65_536 });
const wrong = log.recovered().filter(({ state }) => state !== 'sound');
if (wrong.length > 0) throw new Error(JSON.stringify(wrong));
const node = createRaftNode({
  self: 'n1',
  log,
  snapshots: openSnapshotStore({ directory }),
  transport: new MemoryNetwork(clock).transport('n1'),
  stateMachine: () => counter,
  clock,
  random: seededRandom(process.pid),
  turns: setImmediateScheduler,
  onFatal: (error) => {
    throw error;
  },
  onPartitionStopped: (_partition, error) => {
    throw error;
  },
  limits: {
    electionMs: 100,
    heartbeatMs: 20,
    snapshotEntries: 100,
    trailingEntries: 10,
    proposalTimeoutMs: 600_000, // This process may be stopped for a while.
  },
});
await node.start();
const none = { votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
await node.openPartition(1, { voters: ['n1'], ...none });

const serving = () => new Promise((resolve) => setTimeout(resolve, 10));
while (node.status(1)?.role !== 'leader' || node.status(1).applied < node.status(1).lastIndex) {
  await serving();
}
console.log(`holds ${counter.held}`);

let next = counter.held + 1;
const propose = () => {
  const number = next;
  next += 1;
  const data = Buffer.from(`${number} ${'x'.repeat((number * 37) % 700)}`);
  node.propose(1, data, {
    applied: () => {
      console.log(`acknowledged ${number}`);
      propose();
    },
    dropped: (reason) => {
      throw new Error(`dropped: ${reason}`);
    },
    unknown: (reason) => {
      throw new Error(`unknown: ${reason}`);
    },
  });
};
for (let at = 0; at < 8; at += 1) propose();
