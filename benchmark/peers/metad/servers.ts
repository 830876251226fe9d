import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../test/cluster/process/child.js';
import { MetadNode } from '../../../test/cluster/process/metad-node.js';
import { NatsServer } from '../../../test/cluster/process/nats-server.js';
import { PostgresServer } from '../../../test/cluster/process/postgres-server.js';
import { v8FlagsOf, type Build } from '../../../test/cluster/process/release-builds.js';
import { largestLag } from '../../projection/lag.js';
import { InboxRequester } from '../inbox-requester.js';
import { deployedNode } from '../packages.js';
import type { PeerOptions, PeerServers } from '../peer.js';
import { brokerVersion, withVersion } from '../versions.js';
import { declarations, type BenchKind } from './records.js';

/** Port offset between clusters that run at the same time. */
const portsEach = 20;
const brokerPort = 20540;
const databasePort = 20535;
const httpPort = 20541;
const schema = 'metad';
const pidsOf = (nodes: readonly MetadNode[]): number[] => nodes.map((node) => node.pid);

export interface MetadOptions extends PeerOptions {
  readonly partitions: number;
  /** If true, all namespaces are spread. By default they are gathered, as in a new cluster. */
  readonly isSpread?: boolean;
  /** If true, all nodes write projections to one PostgreSQL server. */
  readonly projections: boolean;
  /** If true, the broker has JetStream. */
  readonly jetstream?: boolean;
  /** The record kind that the load writes. Defaults to `item`. */
  readonly kind?: BenchKind;
  /** If true, the load's kind keeps no history, and the lean client asks for brief replies. */
  readonly isMinimal?: boolean;
  /** Index of the cluster's port range, for running several clusters at once. Defaults to 0. */
  readonly place?: number;
  /** Number of nodes. Defaults to 3. */
  readonly members?: number;
  readonly environment?: Readonly<Record<string, string>>;
  /** The build that the nodes run, with its own V8 flags. The default is this build. */
  readonly build?: Build | undefined;
  readonly nodeFlags?: readonly string[];
  /** The `node` binary that runs the nodes. Defaults to `deployedNode()`. */
  readonly binary?: string | undefined;
}

export interface MetadServers extends PeerServers {
  readonly nodes: readonly MetadNode[];
  /** Creates an additional node. The caller must start it and add it to the cluster. */
  readonly another: (name: string) => MetadNode;
  readonly natsUrl: string;
  readonly databaseUrl: string | null;
  /** The PostgreSQL schema that contains the tables. */
  readonly schema: string;
  readonly nodePids: () => readonly number[];
  /** Sends an admin request to a node and returns the parsed reply. */
  readonly admin: (
    node: string,
    noun: string,
    verb: string,
    body?: object,
    timeoutMs?: number,
  ) => Promise<unknown>;
}

export async function startMetad(options: MetadOptions): Promise<MetadServers> {
  const { directory, partitions, kind = 'item', binary = await deployedNode() } = options;
  const names = Array.from({ length: options.members ?? 3 }, (_, at) => `n${at + 1}`);
  const shift = (options.place ?? 0) * portsEach;
  const clientPort = brokerPort + shift;
  const { jetstream = false } = options;
  const broker = await NatsServer.start({ name: 'nats', directory, clientPort, jetstream });
  const database = options.projections ? await startDatabase(directory, shift) : null;
  const gathered = options.isSpread === true ? 'none' : '*';
  const environment = {
    METAD_TABLES: 'shared',
    DATABASE_SCHEMA: schema,
    METAD_GATHERED_NAMESPACES: gathered,
    ...options.environment,
  };
  const nodes: MetadNode[] = [];
  const another = (name: string): MetadNode => {
    const node = new MetadNode({
      name,
      members: names,
      directory,
      partitions,
      environment,
      binary,
      ...(options.build && { program: options.build.node, v8Flags: v8FlagsOf(options.build) }),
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
  const admin: MetadServers['admin'] = async (
    node,
    noun,
    verb,
    body = {},
    timeoutMs,
  ): Promise<unknown> => {
    const subject = `metad.v1.admin.${node}.${noun}.${verb}`;
    return JSON.parse((await requester.ask(subject, JSON.stringify(body), timeoutMs)).string());
  };
  const leaders = (): Promise<string | null> => findLeaders(admin, names, partitions);
  await eventually('leaders of all partitions', leaders, 60_000);
  if (kind !== 'resource') {
    const written = { ...declarations[kind], ...(options.isMinimal && { history: false }) };
    await admin('_any', 'kind', 'apply', { written });
  }
  const settings = { partitions, gathered, kind, replies: options.isMinimal ? 'brief' : 'full' };
  const servers: MetadServers = {
    name: 'metad',
    address: { peer: 'metad', endpoints: [broker.url], settings },
    version:
      `metad, ${partitions} partitions, ${database ? 'with tables in PostgreSQL' : 'no tables'}, ` +
      `Node ${nodeVersion(binary)}, ${withVersion('nats-server', brokerVersion())}`,
    guarantees: {
      put: 'fsynced by two of three nodes; decided and deduplicated when applied',
      get: 'linearizable (ReadIndex)',
    },
    nodes,
    another,
    natsUrl: broker.url,
    databaseUrl: database?.url ?? null,
    schema,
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

/** Lets a namespace hold `records` records, also while they change. The default quota ends at a million small ones. */
export async function raiseQuota(
  { admin }: MetadServers,
  namespace: string,
  records: number,
): Promise<void> {
  const quota = { records: 2 * records, recordBytes: 1_024 * records };
  const reply = (await admin('_any', 'quota', 'set', { namespace, quota })) as { error?: unknown };
  if (reply.error !== undefined) throw new Error(JSON.stringify(reply.error));
}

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
