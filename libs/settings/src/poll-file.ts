import { unwatchFile, watchFile, type Stats } from 'node:fs';
import { onSighup } from './sighup.js';

const pollMs = 2_000;

/**
 * Calls `reread` whenever one of the files changes and on SIGHUP, until the returned function is
 * called. It polls, because mounted secrets are updated by swapping symbolic links, which file system
 * events miss.
 */
export function pollFileForChanges(
  paths: string | readonly string[],
  reread: () => void,
): () => void {
  // Unlike `mtime`, `ctime` also changes when an unreadable file gets the right owner or mode.
  const look = (now: Stats, before: Stats): void => {
    if (now.ctimeMs !== before.ctimeMs || now.ino !== before.ino) reread();
  };
  const distinct = new Set([paths].flat());
  for (const path of distinct) watchFile(path, { interval: pollMs, persistent: false }, look);
  const stopListening = onSighup(reread);
  return () => {
    for (const path of distinct) unwatchFile(path, look);
    stopListening();
  };
}
