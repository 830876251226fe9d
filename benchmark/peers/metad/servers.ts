import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../test/cluster/process/child.js';
import { MetadNode } from '../../../test/cluster/process/metad-node.js';
import { NatsServer } from '../../../test/cluster/process/nats-server.js';
import { PostgresServer } from '../../../test/cluster/process/postgres-server.js';
import { largestLag } from '../../projection/lag.js';
import { InboxRequester } from '../inbox-requester.js';
import { deployedNode } from '../packages.js';
import type { PeerOptions, PeerServers } from '../peer.js';
import { declarations, type BenchKind } from './records.js';

/** Clusters beside each other are this many ports apart. */
const portsEach = 20;
const brokerPort = 20540;
const databasePort = 20535;
const httpPort = 20541;
const allNames = ['n1', 'n2', 'n3'];
const pidsOf = (nodes: readonly MetadNode[]): number[] => nodes.map((node) => node.pid);

export interface MetadOptions extends PeerOptions {
  readonly partitions: number;
  /** With them, all nodes project into one PostgreSQL. */
  readonly projections: boolean;
  /** Whether each node writes a schema of its own, or all one together; default: together. */
  readonly tables?: 'own' | 'shared';
  /** What the load puts; default `item`. */
  readonly kind?: BenchKind;
  /** 1, 2, … for further clusters that run at the same time. */
  readonly place?: number;
  /** Nodes; default 3. */
  readonly members?: number;
  readonly environment?: Readonly<Record<string, string>>;
  /** The script that the nodes run; the default is this build's `dist/src/main.js`. */
  readonly program?: string | undefined;
  readonly nodeFlags?: readonly string[];
  /** The program `node` that runs the nodes; default: `deployedNode()`. */
  readonly binary?: string | undefined;
}

export interface MetadServers extends PeerServers {
  readonly nodes: readonly MetadNode[];
  /** One more, which is to be started, and to be accepted. */
  readonly another: (name: string) => MetadNode;
  readonly natsUrl: string;
  readonly databaseUrl: string | null;
  /** Where node n1 has its tables. */
  readonly schema: string;
  readonly nodePids: () => readonly number[];
  /** Asks a node's administration; the body's shape is the contract's. */
  admin(node: string, noun: string, verb: string, body?: object): Promise<unknown>;
}

export async function startMetad(options: MetadOptions): Promise<MetadServers> {
  const { directory, partitions, tables, kind = 'item', binary = await deployedNode() } = options;
  const names = allNames.slice(0, options.members);
  const shift = (options.place ?? 0) * portsEach;
  const clientPort = brokerPort + shift;
  const broker = await NatsServer.start({ name: 'nats', directory, clientPort });
  const database = options.projections ? await startDatabase(directory, shift) : null;
  const environment = { ...TABLES[tables ?? 'shared'], ...options.environment };
  const nodes: MetadNode[] = [];
  const another = (name: string): MetadNode => {
    const node = new MetadNode({
      name,
      members: names,
      directory,
      partitions,
      environment,
      binary,
      program: options.program,
      natsUrl: broker.url,
      databaseUrl: database?.url ?? null,
      httpPort: httpPort + nodes.length + shift,
      ...(options.nodeFlags ? { nodeFlags: options.nodeFlags } : {}),
    });
    nodes.push(node);
    return node;
  };
  for (const name of names) another(name);
  await Promise.all(nodes.map((node) => node.start()));
  const requester = await InboxRequester.connect([broker.url]);
  const admin = async (node: string, noun: string, verb: string, body = {}): Promise<unknown> => {
    const subject = `metad.v1.admin.${node}.${noun}.${verb}`;
    return JSON.parse((await requester.ask(subject, JSON.stringify(body))).string());
  };
  const leaders = (): Promise<string | null> => findLeaders(admin, names, partitions);
  await eventually('leaders of all partitions', leaders, 60_000);
  if (kind !== 'resource') await admin('_any', 'kind', 'apply', { written: declarations[kind] });
  const servers: MetadServers = {
    name: 'metad',
    address: { peer: 'metad', endpoints: [broker.url], settings: { partitions, kind } },
    version:
      `metad, ${partitions} partitions, ${database ? 'with tables in PostgreSQL' : 'no tables'}, ` +
      `Node ${nodeVersion(binary)}`,
    guarantees: {
      put: 'fsynced by two of three nodes; decided and deduplicated when applied',
      get: 'linearizable (ReadIndex)',
    },
    nodes,
    another,
    natsUrl: broker.url,
    databaseUrl: database?.url ?? null,
    schema: tables === 'own' ? 'metad_n1' : 'metad',
    nodePids: () => pidsOf(nodes),
    pids: () => [...pidsOf(nodes), broker.pid, ...(database ? [database.pid] : [])],
    groups: () => ({
      nodes: pidsOf(nodes),
      broker: [broker.pid],
      ...(database ? { database: [database.pid] } : {}),
    }),
    admin,
    leaders,
    settled: async () => {
      while (database && (await largestLag(servers)) > 0) await sleep(20);
    },
    stop: async () => {
      await requester.close();
      await Promise.all(nodes.map((node) => node.stop()));
      await database?.stop();
      await broker.stop();
    },
  };
  return servers;
}

const TABLES = {
  own: { METAD_TABLES: 'own' },
  shared: { METAD_TABLES: 'shared', DATABASE_SCHEMA: 'metad' },
};

function startDatabase(directory: string, shift: number): Promise<PostgresServer> {
  return PostgresServer.start({ directory: join(directory, 'pg'), port: databasePort + shift });
}

const nodeVersion = (binary: string): string =>
  execFileSync(binary, ['--version'], { encoding: 'utf8' }).trim();

interface Description {
  readonly items: readonly {
    readonly partition: number;
    readonly role: string;
    readonly term: number;
  }[];
}

async function findLeaders(
  admin: MetadServers['admin'],
  names: readonly string[],
  partitions: number,
): Promise<string | null> {
  const leaders = new Map<number, string>();
  for (const name of names) {
    const { items } = (await admin(name, 'partition', 'describe')) as Description;
    for (const { partition, role, term } of items) {
      if (role === 'leader') leaders.set(partition, `${name}@${term}`);
    }
  }
  const found = Array.from({ length: partitions }, (_, at) => leaders.get(at + 1));
  return found.includes(undefined) ? null : found.join(' ');
}
