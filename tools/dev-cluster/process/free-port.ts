import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';

/** Checks whether a port is currently free. Another process may still take it a moment later. */
export function isPortFree(port: number, host = '127.0.0.1'): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, host, () => server.close(() => resolve(true)));
  });
}

const portsTriedMax = 200;
const startAttemptsMax = 5;
const chosenFrom = 10_000;
const chosenBelow = 20_000;

/**
 * Returns a free port below the ephemeral range. An outgoing connection could take an ephemeral
 * port before the server binds it, or while the server restarts.
 */
export const freePort = (): Promise<number> =>
  nextFreePort(randomInt(chosenFrom, chosenBelow - portsTriedMax));

/**
 * Returns the first free port at or above `first` that is not in `taken`. Throws after trying 200
 * ports.
 */
export async function nextFreePort(
  first: number,
  taken: ReadonlySet<number> = new Set(),
): Promise<number> {
  for (let port = first; port < first + portsTriedMax && port < 65_536; port += 1) {
    if (!taken.has(port) && (await isPortFree(port))) return port;
  }
  throw new Error(`none of the ${portsTriedMax} ports starting at ${first} is free`);
}

/**
 * Starts a server on the port that `choosePort` returns. Another process, such as a launcher on a copy of
 * the data folder, may take that port before the server binds it. The port is then chosen again.
 */
export async function startOnFreePort<Server>(
  choosePort: () => Promise<number>,
  start: (port: number) => Promise<Server>,
): Promise<Server> {
  for (let attempt = 1; ; attempt += 1) {
    const port = await choosePort();
    try {
      return await start(port);
    } catch (error) {
      if (attempt === startAttemptsMax || (await isPortFree(port))) throw error;
    }
  }
}
