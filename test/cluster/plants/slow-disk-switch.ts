import { renameSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';

/** The file that holds a node's fsync delay. It lies beside the node's data directory. */
export const slowDiskFileOf = (dataDir: string): string => `${resolve(dataDir)}.fsync-delay`;

/**
 * Sets the duration of each fsync of a node that has loaded `slow-disk.ts`, including those that are
 * running. With `Infinity` the disk hangs, and with 0 it is healthy. The delay survives a restart.
 */
export function setDiskDelay(dataDir: string, delayMs: number): void {
  const file = slowDiskFileOf(dataDir);
  writeFileSync(`${file}.new`, String(delayMs));
  renameSync(`${file}.new`, file);
}
