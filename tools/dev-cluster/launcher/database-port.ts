import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort, isPortFree } from '../process/free-port.js';

/**
 * Returns the port that the data folder's database had last time, so that applications keep their
 * URL. If there is none or it is taken, chooses a free port and stores that one.
 */
export async function chooseDatabasePort(
  dataDir: string,
  onNotice: (text: string) => void,
): Promise<number> {
  const file = join(dataDir, 'database-port');
  const former = Number(await readFile(file, 'utf8').catch(() => ''));
  const isKnown = Number.isInteger(former) && former > 0 && former <= 65_535;
  if (isKnown && (await isPortFree(former))) return former;
  const port = await freePort();
  await writeFile(file, `${port}\n`);
  if (isKnown) onNotice(`warning: port ${former} is in use, so the database moves to port ${port}`);
  return port;
}
