import { unwatchFile, watchFile, type Stats } from 'node:fs';

const pollMs = 2_000;

/**
 * Calls when the file has changed, until the returned function is called. By polling: mounted
 * secrets change by a swap of links, which file events miss.
 */
export function followFile(path: string, onChange: () => void): () => void {
  const look = (now: Stats, before: Stats): void => {
    if (now.mtimeMs !== before.mtimeMs || now.ino !== before.ino) onChange();
  };
  watchFile(path, { interval: pollMs, persistent: false }, look);
  return () => unwatchFile(path, look);
}
