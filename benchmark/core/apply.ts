import { asLogIndex, asLogTime, asPartitionId, seededRandom, asRaftTerm } from '@metad/foundation';
import type { Entry } from '@metad/raft';
import { encodeCommandLogEntry, PartitionStateMachine } from '@metad/state-machine';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';

// Measures the cost of applying one entry during log replay. Eight partitions are fed in slices, as
// the applier does. CPU time covers all threads, because garbage collection runs in parallel. Run:
// npm run build && node --max-semi-space-size=32 dist/benchmark/core/apply.js 200000

const PARTITIONS = 8;
const SLICE = 64;
const RECORDS = 2_500;
const entries = Number(process.argv[2] ?? 200_000);

const random = seededRandom(7);
const filler = (): string => {
  let text = '';
  while (text.length < 200) text += random.below(2 ** 32).toString(36);
  return text.slice(0, 200);
};
const fillers = Array.from({ length: 64 }, filler);

function entryAt(index: number, partition: number): Entry {
  const id = (index * PARTITIONS + partition).toString(16).padStart(12, '0');
  const record = index <= RECORDS ? index - 1 : random.below(RECORDS);
  const data = {
    tenantId: `t${partition}`,
    resourceId: `r${record}`,
    node: 'node-1',
    labels: { value: `${index} ${fillers[index % fillers.length]}` },
  };
  const body = Buffer.from(JSON.stringify({ commandId: `0199d3a0-0000-7000-8000-${id}`, data }));
  const time = asLogTime(1_800_000_000_000 + index * 10);
  const stamp = { time, monotonic: index * 10, level: 1 };
  const command = { namespace: 'prod', command: 'AssignResource', ...stamp, body };
  const bytes = encodeCommandLogEntry(command);
  return {
    index: asLogIndex(index),
    term: asRaftTerm(1),
    kind: 'command',
    change: null,
    data: bytes,
  };
}

const machines = Array.from({ length: PARTITIONS }, (_, at) => {
  return new PartitionStateMachine({
    partition: asPartitionId(at + 1),
    registry: BUILT_IN_KINDS,
    hashSeed: at,
    sink: () => undefined,
  });
});
const perPartition = Math.ceil(entries / PARTITIONS);
let usedUs = 0;
let elapsedNs = 0n;
for (let from = 1; from <= perPartition; from += SLICE) {
  const to = Math.min(perPartition + 1, from + SLICE);
  const slices = machines.map((_, at) => {
    return Array.from({ length: to - from }, (_, nth) => entryAt(from + nth, at));
  });
  const before = process.cpuUsage();
  const begin = process.hrtime.bigint();
  for (const [at, slice] of slices.entries()) {
    const machine = machines[at] as PartitionStateMachine;
    for (const entry of slice) machine.apply(entry, undefined);
  }
  elapsedNs += process.hrtime.bigint() - begin;
  const { user, system } = process.cpuUsage(before);
  usedUs += user + system;
  if (from % (SLICE * 32) === 1) await new Promise((resolve) => setImmediate(resolve));
}
const count = perPartition * PARTITIONS;
const digests = machines.map((machine) => machine.digest()).join(' ');
const elapsedUs = Number(elapsedNs) / 1_000 / count;
console.log(`${(usedUs / count).toFixed(1)} us of CPU per entry`);
console.log(`${elapsedUs.toFixed(1)} us elapsed, digests ${digests.slice(0, 16)}`);
console.log(`heap ${Math.round(process.memoryUsage().heapUsed / 2 ** 20)} MiB`);
