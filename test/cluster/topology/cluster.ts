import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { MetadNode } from '../process/metad-node.js';
import { NatsServer } from '../process/nats-server.js';
import { PostgresServer } from '../process/postgres-server.js';
import { NODES_MAX, type RunOptions } from '../run-options.js';
import { SteppedClock } from './clock.js';
import { LinkProxy } from './link-proxy.js';
import { SmallDisk } from './small-disk.js';

const basePort = 20_560;
/** An unused address (the discard port) for brokers to advertise, so gossip cannot bypass a cut. */
const deadAddress = '127.0.0.1:9';
const smallDiskMegabytes = 512;
const healMsMax = 180_000;

export interface ClusterOptions {
  readonly nodes: number;
  readonly replicas: RunOptions['replicas'];
  readonly partitions: number;
  readonly directory: string;
  /** If true, all nodes connect to the same broker. */
  readonly hasOneBroker: boolean;
  /** If true, each node reaches its broker and the database through proxies of its own. */
  readonly hasLinkProxies: boolean;
  /** Modules loaded into every node with `--import`: planted bugs and the power-loss simulation. */
  readonly imports: readonly string[];
  /** The script that the nodes run, if it is not the bundle. */
  readonly program?: string | undefined;
  readonly environment: Readonly<Record<string, string>>;
}

interface Route {
  readonly from: number;
  readonly to: number;
  readonly proxy: LinkProxy;
}

export interface NodeLinks {
  readonly broker: LinkProxy;
  readonly database: LinkProxy;
}

/** Returns the URL of a module of the folder `plants`, for `ClusterOptions.imports`. */
export const plantModule = (name: string): string =>
  pathToFileURL(join(import.meta.dirname, '../plants', `${name}.js`)).href;

/**
 * The topology of the cluster test: real nodes with one nats-server each, proxied routes between
 * the servers, and one PostgreSQL, with a schema per node unless replicas are placed. Node i
 * connects only to server i, so cutting routes partitions the nodes. If mounting is permitted, the
 * last node stores its data on a small disk.
 */
export class Cluster {
  /** The nodes that are being removed from the cluster, and that may therefore exit. */
  readonly leaving = new Set<MetadNode>();

  private constructor(
    readonly nodes: readonly MetadNode[],
    readonly brokers: readonly NatsServer[],
    readonly routes: readonly Route[],
    readonly links: readonly NodeLinks[],
    readonly database: PostgresServer,
    readonly clocks: readonly SteppedClock[],
    readonly disk: SmallDisk | null,
    private readonly options: ClusterOptions,
  ) {}

  static async start(options: ClusterOptions): Promise<Cluster> {
    const { directory, nodes: count } = options;
    mkdirSync(directory, { recursive: true });
    const ports = portsOf(count);
    const routes = options.hasOneBroker ? [] : await openRoutes(count, ports);
    const brokers = options.hasOneBroker
      ? [await NatsServer.start({ name: 'b1', directory, clientPort: basePort })]
      : await startBrokers(directory, ports, routes);
    const database = await PostgresServer.start({
      directory: join(directory, 'pg'),
      port: ports.database,
    });
    const clocks = SteppedClock.available
      ? ports.clients.map((_, at) => new SteppedClock(join(directory, `clock-${at}`)))
      : [];
    const disk = SmallDisk.mount(join(directory, 'small-disk'), smallDiskMegabytes);
    const links = options.hasLinkProxies ? await openLinks(count, brokers, ports) : [];
    const nodes = makeNodes(options, brokers, database, links, clocks, disk);
    const cluster = new Cluster(nodes, brokers, routes, links, database, clocks, disk, options);
    try {
      await Promise.all(nodes.map((node) => node.start()));
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  /** The URL of each node's broker. */
  get brokerUrls(): string[] {
    return this.nodes.map((_, at) => brokerOf(this.brokers, at).url);
  }

  /** Returns the schema that holds the tables of a node, which is numbered from 0. */
  schemaOf(node: number): string {
    return schemaOf(this.options, node);
  }

  /** Ends all faults, restarts stopped nodes, and waits until every node is ready. */
  async heal(): Promise<void> {
    for (const { proxy } of this.routes) proxy.heal();
    for (const clock of this.clocks) clock.step(0);
    this.disk?.free();
    for (const node of this.nodes) {
      node.signal('SIGCONT');
      if (!node.alive) node.launch();
    }
    await Promise.all(this.nodes.map((node) => node.ready(healMsMax)));
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    await this.database.stop();
    await Promise.all(this.brokers.map((broker) => broker.stop()));
    await Promise.all(this.routes.map(({ proxy }) => proxy.close()));
    await Promise.all(this.links.flatMap((one) => [one.broker.close(), one.database.close()]));
    this.disk?.unmount();
  }
}

const schemaOf = ({ replicas }: ClusterOptions, node: number): string =>
  replicas === 'all' ? `metad_n${node + 1}` : 'metad';

const brokerOf = (brokers: readonly NatsServer[], node: number): NatsServer =>
  brokers[node % brokers.length] as NatsServer;

function withPortOf(proxy: LinkProxy | undefined, url: string): string {
  return proxy ? Object.assign(new URL(url), { port: String(proxy.port) }).href : url;
}

interface Ports {
  readonly clients: readonly number[];
  readonly clusters: readonly number[];
  readonly http: readonly number[];
  readonly database: number;
  /** The first of the consecutive proxy ports, one for each pair of brokers. */
  readonly proxies: number;
}

function portsOf(count: number): Ports {
  const run = (from: number): number[] => Array.from({ length: count }, (_, at) => from + at);
  return {
    clients: run(basePort),
    clusters: run(basePort + NODES_MAX),
    http: run(basePort + 2 * NODES_MAX),
    database: basePort + 3 * NODES_MAX,
    proxies: basePort + 3 * NODES_MAX + 1,
  };
}

/** Opens one proxied route per pair of brokers. The lower-numbered broker initiates it. */
async function openRoutes(count: number, ports: Ports): Promise<Route[]> {
  const routes: Route[] = [];
  for (let from = 0; from < count; from += 1) {
    for (let to = from + 1; to < count; to += 1) {
      const proxy = await LinkProxy.listen(
        ports.proxies + routes.length,
        ports.clusters[to] as number,
      );
      routes.push({ from, to, proxy });
    }
  }
  return routes;
}

function openLinks(
  count: number,
  brokers: readonly NatsServer[],
  ports: Ports,
): Promise<NodeLinks[]> {
  const open = async (_: unknown, at: number): Promise<NodeLinks> => ({
    broker: await LinkProxy.listen(0, brokerOf(brokers, at).port),
    database: await LinkProxy.listen(0, ports.database),
  });
  return Promise.all(Array.from({ length: count }, open));
}

function startBrokers(
  directory: string,
  ports: Ports,
  routes: readonly Route[],
): Promise<NatsServer[]> {
  return Promise.all(
    ports.clients.map((clientPort, at) =>
      NatsServer.start({
        name: `b${at + 1}`,
        directory,
        clientPort,
        cluster: {
          name: 'chaos',
          port: ports.clusters[at] as number,
          routes: routes.filter(({ from }) => from === at).map(({ proxy }) => proxy.port),
          advertise: deadAddress,
        },
      }),
    ),
  );
}

function makeNodes(
  options: ClusterOptions,
  brokers: readonly NatsServer[],
  database: PostgresServer,
  links: readonly NodeLinks[],
  clocks: readonly SteppedClock[],
  disk: SmallDisk | null,
): MetadNode[] {
  const members = Array.from({ length: options.nodes }, (_, at) => `n${at + 1}`);
  const { http } = portsOf(options.nodes);
  return members.map((name, at) => {
    const onSmallDisk = disk !== null && at === members.length - 1;
    return new MetadNode({
      name,
      members,
      directory: options.directory,
      natsUrl: withPortOf(links[at]?.broker, brokerOf(brokers, at).url),
      databaseUrl: withPortOf(links[at]?.database, database.url),
      partitions: options.partitions,
      httpPort: http[at] as number,
      environment: {
        METAD_REPLICAS: String(options.replicas),
        DATABASE_SCHEMA: schemaOf(options, at),
        ...options.environment,
        ...clocks[at]?.environment,
      },
      program: options.program,
      nodeFlags: options.imports.flatMap((module) => ['--import', module]),
      ...(onSmallDisk ? { dataDirectory: join(disk.folder, name) } : {}),
    });
  });
}
