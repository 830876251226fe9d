import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort, isPortFree } from '../process/free-port.js';

const portFile = (dataDir: string): string => join(dataDir, 'database-port');

async function readPort(dataDir: string): Promise<number | null> {
  const port = Number(await readFile(portFile(dataDir), 'utf8').catch(() => ''));
  return Number.isInteger(port) && port > 0 && port <= 65_535 ? port : null;
}

/** Returns the port of a URL that has the form of a launcher's PostgreSQL or PGlite, or else null. */
export function launcherDatabasePort(url: string): number | null {
  const [, postgres, pglite] =
    /^postgres:\/\/(?:metad:[\w-]{32}@127\.0\.0\.1:(\d+)\/metad|postgres@127\.0\.0\.1:(\d+)\/postgres)$/.exec(
      url,
    ) ?? [];
  const port = postgres ?? pglite;
  return port === undefined ? null : Number(port);
}

/**
 * Removes a DATABASE_URL that names the data folder's database, as in a shell that is set up for an
 * application. Only the launcher can start that database.
 */
export async function withoutLauncherDatabase(
  env: NodeJS.ProcessEnv,
  dataDir: string,
): Promise<NodeJS.ProcessEnv> {
  const { DATABASE_URL: url = '', ...others } = env;
  const port = launcherDatabasePort(url);
  return port !== null && port === (await readPort(dataDir)) ? others : env;
}

/**
 * Returns the port that the data folder's database had last time, so that applications keep their
 * URL. If there is none or it is taken, chooses a free port and stores that one.
 */
export async function chooseDatabasePort(
  dataDir: string,
  onNotice: (text: string) => void,
): Promise<number> {
  const former = await readPort(dataDir);
  if (former !== null && (await isPortFree(former))) return former;
  const port = await freePort();
  await writeFile(portFile(dataDir), `${port}\n`);
  if (former !== null)
    onNotice(`warning: port ${former} is in use, so the database moves to port ${port}`);
  return port;
}
