import { join } from 'node:path';
import { splitBrokerUrls } from '@metad/foundation';
import { maskSecretsInSetting } from '@metad/settings/masking.js';
import { startBroker } from '../broker/embedded-broker.js';
import { findNatsServer, startNatsServer } from '../broker/nats-server.js';
import { startPglite } from '../pglite/pglite.js';
import { startPostgres, stopLeftoverPostgres } from '../postgres/postgres.js';
import { nextFreePort, startOnFreePort } from '../process/free-port.js';
import type { RunningServer } from '../process/server-process.js';
import { chooseDatabase } from './database-choice.js';
import { chooseDatabasePort } from './database-port.js';
import { wasLastStartedByFirstRelease } from './first-release-folder.js';
import { displayPath } from './terminal.js';
import type { LaunchOptions } from './launch-options.js';

/**
 * The NATS broker and the database that the nodes use. Each is either an existing server named in
 * the environment or a server that the launcher started.
 */
export interface BrokerAndDatabase {
  readonly natsUrl: string;
  /** Connection URL of the database, or an empty string if the nodes run without a database. */
  readonly databaseUrl: string;
  stop(): Promise<void>;
}

type Notice = (text: string) => void;

/** True if the nodes use the user's own broker, which NATS_URL names. */
export const usesOwnBroker = ({ broker }: LaunchOptions, env: NodeJS.ProcessEnv): boolean =>
  broker === 'auto' && Boolean(env['NATS_URL']);

/** True if DATABASE_URL decides: it names the user's own database, or is empty for none. */
export const usesOwnDatabase = ({ database }: LaunchOptions, env: NodeJS.ProcessEnv): boolean =>
  database === 'auto' && env['DATABASE_URL'] !== undefined;

const external = (url: string): RunningServer => ({ url, stop: async () => undefined });

/**
 * Starts a NATS broker and a database, unless the environment names existing ones. Tells the user
 * through `onNotice` which servers are used. The launcher installs neither nats-server nor
 * PostgreSQL, because their copies on npm come from third parties.
 */
export async function startBrokerAndDatabase(
  options: LaunchOptions,
  env: NodeJS.ProcessEnv,
  onNotice: Notice,
): Promise<BrokerAndDatabase> {
  const broker = await bringUpBroker(options, env, onNotice);
  try {
    const database = await bringUpDatabase(options, env, onNotice);
    const stop = async (): Promise<void> => {
      await database.stop();
      await broker.stop();
    };
    return { natsUrl: broker.url, databaseUrl: database.url, stop };
  } catch (error) {
    await broker.stop();
    throw error;
  }
}

async function bringUpBroker(
  options: LaunchOptions,
  env: NodeJS.ProcessEnv,
  onNotice: Notice,
): Promise<RunningServer> {
  const { broker: chosen, natsPort, dataDir } = options;
  if (usesOwnBroker(options, env)) {
    const urls = splitBrokerUrls(env['NATS_URL'] ?? '').join(',');
    onNotice(`broker at ${maskSecretsInSetting('NATS_URL', urls)}`);
    return external(urls);
  }
  const program = chosen === 'embedded' ? null : findNatsServer(env);
  const choosePort = (): Promise<number> => nextFreePort(natsPort);
  if (program !== null) {
    const logFile = join(dataDir, 'nats-server.log');
    const server = await startOnFreePort(choosePort, (port) =>
      startNatsServer({ program, port, storeDir: dataDir, logFile, onNotice }),
    );
    onNotice(`nats-server at ${server.url}`);
    return server;
  }
  if (chosen === 'nats-server') {
    throw new Error('nats-server is not installed: install it, or set NATS_SERVER to its path');
  }
  const broker = await startOnFreePort(choosePort, (port) => startBroker({ port }));
  const reason = chosen === 'auto' ? ' (nats-server is not installed)' : '';
  onNotice(`embedded broker at ${broker.url}${reason}`);
  return { url: broker.url, stop: () => broker.close() };
}

async function bringUpDatabase(
  options: LaunchOptions,
  env: NodeJS.ProcessEnv,
  onNotice: Notice,
): Promise<RunningServer> {
  if (usesOwnDatabase(options, env)) {
    const given = env['DATABASE_URL'] ?? '';
    onNotice(
      given === '' ? 'no tables (DATABASE_URL is empty)' : 'using the database at DATABASE_URL',
    );
    return external(given);
  }
  const { database, reason, other } = await chooseDatabase(options);
  const dataDir = join(options.dataDir, database);
  if (other !== null) {
    onNotice(
      `${displayPath(join(options.dataDir, other))} is not used in this run and is left unchanged. ` +
        'The selected database is filled from the Raft log. Audit rows, jobs and tables that you ' +
        'created are not copied to it.',
    );
  }
  await stopLeftoverPostgres(join(options.dataDir, 'postgres'));
  const choosePort = (): Promise<number> => chooseDatabasePort(options.dataDir, onNotice);
  if (database === 'postgres') {
    const onMovedAside = (version: string, folder: string): void =>
      onNotice(
        `moved the PostgreSQL ${version} database of release 0.1 to ${displayPath(folder)}, ` +
          'because another version is installed. A new database is filled from the Raft log. ' +
          'Audit rows and tables that you created remain only in the old database.',
      );
    const isFirstRelease = wasLastStartedByFirstRelease(options.dataDir);
    const postgres = await startOnFreePort(choosePort, (port) =>
      startPostgres({ dataDir, port, ...(isFirstRelease && { onMovedAside }) }),
    );
    onNotice(`PostgreSQL in ${displayPath(postgres.folder)}`);
    return postgres;
  }
  // Print the notice before starting PGlite, because creating the database takes several seconds.
  onNotice(`PGlite in ${displayPath(dataDir)}${reason === null ? '' : ` (${reason})`}`);
  return startOnFreePort(choosePort, (port) => startPglite({ dataDir, port, onNotice }));
}
