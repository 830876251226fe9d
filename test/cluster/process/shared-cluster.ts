import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { Client } from 'pg';
import { startBroker } from '../../../tools/dev-cluster/index.js';
import { MetadNode } from './metad-node.js';

export interface SharedClusterAddresses {
  readonly broker: string;
  readonly database: string;
  readonly http: string;
}

const readyMsMax = 240_000;
/** An idle node uses CPU time too, so it is stopped if no suite has needed it for this long. */
const idleMsMax = 120_000;

/**
 * The cluster behind `TestCluster.shared`. A suite acquires it with an HTTP POST, which returns its
 * addresses, and releases it with a DELETE. It runs only while suites need it.
 */
export class SharedCluster {
  private starting: Promise<SharedClusterAddresses> | undefined;
  private stopping = Promise.resolve();
  private readonly stops: (() => Promise<void>)[] = [];
  private users = 0;
  private idleTimer: NodeJS.Timeout | undefined;
  private starts = 0;
  private readonly server = createServer((request, response) => {
    // A busy suite could send its next request just as an idle connection times out.
    response.setHeader('connection', 'close');
    if (request.method === 'DELETE') {
      this.release();
      response.end();
      return;
    }
    this.acquire().then(
      (addresses) => response.end(JSON.stringify(addresses)),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  });

  constructor(
    private readonly directory: string,
    private readonly postgresUrl: string,
  ) {}

  /** Returns the URL at which suites request the addresses. */
  async listen(): Promise<string> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    this.server.close();
    await this.starting?.catch(() => undefined); // The suites have reported the error.
    clearTimeout(this.idleTimer);
    await this.stopping;
    await this.stopNodeAndBroker();
  }

  private acquire(): Promise<SharedClusterAddresses> {
    this.users += 1;
    clearTimeout(this.idleTimer);
    return (this.starting ??= this.stopping.then(() => this.start()));
  }

  private release(): void {
    this.users -= 1;
    if (this.users > 0) return;
    this.idleTimer = setTimeout(() => {
      this.starting = undefined;
      this.stopping = this.stopNodeAndBroker();
    }, idleMsMax);
  }

  private async stopNodeAndBroker(): Promise<void> {
    for (const stop of this.stops.splice(0).reverse()) await stop();
  }

  private async start(): Promise<SharedClusterAddresses> {
    // The node uses the default subject prefix, so it needs a broker of its own.
    const broker = await startBroker();
    this.stops.push(() => broker.close());
    const name = `shared_cluster_${(this.starts += 1)}`;
    const database = await this.createDatabase(name);
    const node = new MetadNode({
      name: 'n1',
      members: ['n1'],
      directory: join(this.directory, name),
      natsUrl: broker.url,
      databaseUrl: database,
      partitions: 2,
      httpPort: 0,
      environment: { METAD_CLUSTER: 'metad', DATABASE_SCHEMA: 'metad' },
    });
    this.stops.push(() => node.stop());
    await node.start(readyMsMax);
    const [, http = ''] = /"http":"([^"]+)".*"msg":"ready"/.exec(node.logSince(0)) ?? [];
    return { broker: broker.url, database, http };
  }

  private async createDatabase(name: string): Promise<string> {
    const client = new Client({ connectionString: this.postgresUrl });
    await client.connect();
    await client.query(`CREATE DATABASE ${name}`).finally(() => client.end());
    return new URL(`/${name}`, this.postgresUrl).href;
  }
}
