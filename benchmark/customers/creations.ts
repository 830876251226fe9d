import type { MetadClient } from '@metad/client';
import { totalCpuSeconds } from '../load/processor-use.js';
import type { MetadServers } from '../peers/metad/servers.js';
import type { Figure } from '../report/report.js';
import { connectBackEnd, createRecord, INBOX_PREFIXES } from './clients.js';

const outstanding = 256;
const turns = 10;

export interface CreationSize {
  readonly customers: number;
  readonly records: number;
}

/** One layout, with the CPU seconds that its counted turns have taken. */
interface Side {
  readonly servers: MetadServers;
  readonly metad: MetadClient;
  readonly namespaceOf: (customer: string) => string;
  readonly seconds: Record<'nodes' | 'broker' | 'client', number>;
}

/** Measures the CPU time of creations in one spread namespace and in a gathered one for each customer. */
export async function measureCreations(
  spread: MetadServers,
  gathered: MetadServers,
  size: CreationSize,
): Promise<Figure[]> {
  const pairs = [];
  // Each pair has namespaces of its own, so that it pays for their first commands.
  for (const [at, [login, prefix]] of Object.entries(INBOX_PREFIXES).entries()) {
    const one = await openSide(spread, prefix, () => `all-${at}`);
    const many = await openSide(gathered, prefix, (customer) => `${customer}-${at}`);
    pairs.push({ login, one, many });
  }
  const sides = pairs.flatMap(({ one, many }) => [one, many]);
  const perTurn = size.records / turns;
  try {
    for (const side of sides) await create(side, 0, perTurn, (at) => `warm-up-${at % 100}`);
    for (let turn = 0; turn < turns; turn += 1) {
      for (const side of turn % 2 === 0 ? sides : sides.toReversed()) {
        const before = cpuSecondsOf(side.servers);
        await create(side, turn * perTurn, perTurn, (at) => `c${at % size.customers}`);
        const after = cpuSecondsOf(side.servers);
        for (const part of ['nodes', 'broker', 'client'] as const)
          side.seconds[part] += after[part] - before[part];
      }
    }
  } finally {
    for (const { metad } of sides) await metad.close();
  }
  const figuresOf = (subject: string, { seconds }: Side): Figure[] =>
    Object.entries(seconds).map(([part, used]) => ({
      name: `${subject}: ${part}`,
      unit: 'µs',
      value: Math.round((used * 1e6) / size.records),
    }));
  const totalOf = ({ seconds }: Side): number => seconds.nodes + seconds.broker;
  return pairs.flatMap(({ login, one, many }) => [
    ...figuresOf(`spread, ${login}`, one),
    ...figuresOf(`gathered, ${login}`, many),
    {
      name: `${login}: ratio`,
      unit: 'ratio',
      value: Math.round((totalOf(many) / totalOf(one)) * 100) / 100,
    },
  ]);
}

async function openSide(
  servers: MetadServers,
  inboxPrefix: string,
  namespaceOf: Side['namespaceOf'],
): Promise<Side> {
  const metad = await connectBackEnd(servers, inboxPrefix);
  return { servers, metad, namespaceOf, seconds: { nodes: 0, broker: 0, client: 0 } };
}

async function create(
  { metad, namespaceOf }: Side,
  first: number,
  count: number,
  customerOf: (record: number) => string,
): Promise<void> {
  let next = first;
  const caller = async (): Promise<void> => {
    while (next < first + count) {
      const [customer, id] = [customerOf(next), `r${next}`];
      next += 1;
      await createRecord(metad.in(namespaceOf(customer)), 'PutItem', customer, id);
    }
  };
  await Promise.all(Array.from({ length: outstanding }, caller));
}

function cpuSecondsOf(servers: MetadServers): Side['seconds'] {
  const { user, system } = process.cpuUsage();
  return {
    nodes: totalCpuSeconds(servers.nodePids()),
    broker: totalCpuSeconds(servers.groups?.()['broker'] ?? []),
    client: (user + system) / 1e6,
  };
}
