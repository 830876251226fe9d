import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Client } from 'pg';
import { startBroker } from '../../tools/dev-cluster/index.js';
import { MetadNode } from '../cluster/process/metad-node.js';

export interface SharedClusterAddresses {
  readonly broker: string;
  readonly database: string;
  readonly http: string;
}

const readyMsMax = 240_000;

/**
 * The cluster behind `TestCluster.shared`. It starts when the first suite requests its addresses
 * over HTTP, so a run without such a suite does not pay for it.
 */
export class SharedCluster {
  private starting: Promise<SharedClusterAddresses> | undefined;
  private readonly stops: (() => Promise<void>)[] = [];
  private readonly server = createServer((_request, response) => {
    this.starting ??= this.start();
    this.starting.then(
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
    for (const stop of this.stops.reverse()) await stop();
  }

  private async start(): Promise<SharedClusterAddresses> {
    // The node uses the default subject prefix, so it needs a broker of its own.
    const broker = await startBroker();
    this.stops.push(() => broker.close());
    const database = await this.createDatabase();
    const node = new MetadNode({
      name: 'n1',
      members: ['n1'],
      directory: this.directory,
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

  private async createDatabase(): Promise<string> {
    const client = new Client({ connectionString: this.postgresUrl });
    await client.connect();
    await client.query('CREATE DATABASE shared_cluster').finally(() => client.end());
    return new URL('/shared_cluster', this.postgresUrl).href;
  }
}
