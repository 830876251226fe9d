import { join } from 'node:path';
import { brokerUrls } from '../../../src/config/broker-url.js';
import { maskedUrl } from '../../../src/config/masked-url.js';
import {
  NoPostgres,
  startBroker,
  startPostgres,
  type PostgresOptions,
  type PostgresPlaces,
} from '../index.js';
import { nextFreePort } from '../process/free-port.js';
import type { LaunchOptions } from './launch-options.js';

/** The broker and the database that the nodes use: given from outside, or brought up here. */
export interface Infrastructure {
  readonly natsUrl: string;
  /** Empty: no tables. */
  readonly databaseUrl: string;
  /** For the terminal: what the nodes run on. */
  readonly summary: readonly string[];
  stop(): Promise<void>;
}

type Stop = () => Promise<void>;
type Part = readonly [url: string, summary: string, stop: Stop];

const nothingToStop: Stop = async () => undefined;

export async function bringUp(
  options: Pick<LaunchOptions, 'dataDir' | 'natsPort'>,
  env: NodeJS.ProcessEnv,
  places?: PostgresPlaces,
): Promise<Infrastructure> {
  const [natsUrl, broker, stopBroker] = await bringUpBroker(options, env['NATS_URL']);
  try {
    const [databaseUrl, database, stopDatabase] = await bringUpDatabase(env['DATABASE_URL'], {
      dataDir: join(options.dataDir, 'postgres'),
      places,
    });
    const stop = async (): Promise<void> => {
      await stopDatabase();
      await stopBroker();
    };
    return { natsUrl, databaseUrl, summary: [broker, database], stop };
  } catch (error) {
    await stopBroker();
    throw error;
  }
}

async function bringUpBroker(
  options: Pick<LaunchOptions, 'natsPort'>,
  given: string | undefined,
): Promise<Part> {
  if (given !== undefined && given !== '') {
    const urls = brokerUrls(given).join(',');
    return [urls, `broker at ${maskedUrl(urls)}`, nothingToStop];
  }
  const broker = await startBroker({ port: await nextFreePort(options.natsPort) });
  return [broker.url, `embedded broker at ${broker.url}`, () => broker.close()];
}

async function bringUpDatabase(given: string | undefined, own: PostgresOptions): Promise<Part> {
  if (given === '') return ['', 'no tables (DATABASE_URL is empty)', nothingToStop];
  if (given !== undefined) return [given, 'database of DATABASE_URL', nothingToStop];
  try {
    const postgres = await startPostgres(own);
    return [postgres.url, `PostgreSQL in ${postgres.folder}`, () => postgres.stop()];
  } catch (error) {
    if (!(error instanceof NoPostgres)) throw error;
    const meanwhile = 'Until then look-ups, commands and watches work, lists and SQL do not';
    return ['', `${error.message}. ${meanwhile}`, nothingToStop];
  }
}
