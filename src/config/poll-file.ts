import { unwatchFile, watchFile, type Stats } from 'node:fs';

const pollMs = 2_000;

/**
 * Calls `onChange` whenever the file changes, until the returned function is called. It polls,
 * because mounted secrets are updated by swapping symbolic links, which file system events miss.
 */
export function pollFileForChanges(path: string, onChange: () => void): () => void {
  const look = (now: Stats, before: Stats): void => {
    if (now.mtimeMs !== before.mtimeMs || now.ino !== before.ino) onChange();
  };
  watchFile(path, { interval: pollMs, persistent: false }, look);
  return () => unwatchFile(path, look);
}
