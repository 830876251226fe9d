import { join } from 'node:path';
import { findNatsServer, installedPostgres } from '../../../tools/dev-cluster/index.js';
import { freePort } from '../../../tools/dev-cluster/process/free-port.js';
import { NatsServer } from './nats-server.js';
import { PostgresServer } from './postgres-server.js';
import { SharedCluster } from './shared-cluster.js';

export interface SharedServers {
  /** The variables by which suites find them. */
  readonly env: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/**
 * One nats-server and one PostgreSQL for all suites of a run, where this machine has them and the
 * environment names no others. Each suite uses them under names of its own. A run that starts
 * PostgreSQL also offers a shared cluster.
 */
export async function startServers(directory: string): Promise<SharedServers> {
  const env: Record<string, string> = {};
  const stops: (() => Promise<void>)[] = [];
  if (!process.env['NATS_URL'] && findNatsServer() !== null) {
    const clientPort = await freePort();
    const broker = await NatsServer.start({ name: 'shared', directory, clientPort });
    env['NATS_URL'] = broker.url;
    stops.push(() => broker.stop());
  }
  if (!process.env['DATABASE_URL'] && installedPostgres() !== undefined) {
    const port = await freePort();
    const database = await PostgresServer.start({
      directory: join(directory, 'postgres'),
      port,
      settings: { fsync: 'off', max_connections: '400' },
    });
    env['DATABASE_URL'] = database.url;
    const cluster = new SharedCluster(directory, database.url);
    env['METAD_TEST_SHARED_CLUSTER'] = await cluster.listen();
    stops.push(
      () => cluster.stop(),
      () => database.stop(),
    );
  }
  const stop = async (): Promise<void> => {
    for (const each of stops) await each();
  };
  return { env, stop };
}
