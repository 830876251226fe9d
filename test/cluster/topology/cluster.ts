import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { MetadNode } from '../process/metad-node.js';
import { NatsServer } from '../process/nats-server.js';
import { PostgresServer } from '../process/postgres-server.js';
import { SteppedClock } from './clock.js';
import { LinkProxy } from './link-proxy.js';
import { SmallDisk } from './small-disk.js';

const basePort = 20_560;
/** An unused address (the discard port) for brokers to advertise, so gossip cannot bypass a cut. */
const deadAddress = '127.0.0.1:9';
const smallDiskMegabytes = 512;
const healMsMax = 180_000;

export interface ClusterOptions {
  readonly nodes: 3 | 5;
  readonly partitions: number;
  readonly directory: string;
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

/**
 * The topology of the cluster test: real nodes with one nats-server each, proxied routes between
 * the servers, and one PostgreSQL with a schema per node. Node i connects only to server i, so
 * cutting routes partitions the nodes. If mounting is permitted, the last node stores its data on a
 * small disk.
 */
export class Cluster {
  private constructor(
    readonly nodes: readonly MetadNode[],
    readonly brokers: readonly NatsServer[],
    readonly routes: readonly Route[],
    readonly database: PostgresServer,
    readonly clocks: readonly SteppedClock[],
    readonly disk: SmallDisk | null,
  ) {}

  static async start(options: ClusterOptions): Promise<Cluster> {
    const { directory, nodes: count } = options;
    mkdirSync(directory, { recursive: true });
    const ports = portsOf(count);
    const routes = await openRoutes(count, ports);
    const brokers = await startBrokers(directory, ports, routes);
    const database = await PostgresServer.start({
      directory: join(directory, 'pg'),
      port: ports.database,
    });
    const clocks = SteppedClock.available
      ? ports.clients.map((_, at) => new SteppedClock(join(directory, `clock-${at}`)))
      : [];
    const disk = SmallDisk.mount(join(directory, 'small-disk'), smallDiskMegabytes);
    const nodes = makeNodes(options, brokers, database, clocks, disk);
    const cluster = new Cluster(nodes, brokers, routes, database, clocks, disk);
    try {
      await Promise.all(nodes.map((node) => node.start()));
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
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
    this.disk?.unmount();
  }
}

interface Ports {
  readonly clients: readonly number[];
  readonly clusters: readonly number[];
  readonly http: readonly number[];
  readonly database: number;
  /** The first of up to ten consecutive proxy ports. */
  readonly proxies: number;
}

function portsOf(count: number): Ports {
  const run = (from: number): number[] => Array.from({ length: count }, (_, at) => from + at);
  return {
    clients: run(basePort),
    clusters: run(basePort + 5),
    http: run(basePort + 10),
    database: basePort + 15,
    proxies: basePort + 20,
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
  clocks: readonly SteppedClock[],
  disk: SmallDisk | null,
): MetadNode[] {
  const members = brokers.map((_, at) => `n${at + 1}`);
  const { http } = portsOf(options.nodes);
  return members.map((name, at) => {
    const onSmallDisk = disk !== null && at === members.length - 1;
    return new MetadNode({
      name,
      members,
      directory: options.directory,
      natsUrl: (brokers[at] as NatsServer).url,
      databaseUrl: database.url,
      partitions: options.partitions,
      httpPort: http[at] as number,
      environment: { ...options.environment, ...clocks[at]?.environment },
      program: options.program,
      nodeFlags: options.imports.flatMap((module) => ['--import', module]),
      ...(onSmallDisk ? { dataDirectory: join(disk.folder, name) } : {}),
    });
  });
}
