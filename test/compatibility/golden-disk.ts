import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SimulatedDisk } from '@metad/raft/testing';
import { stillClock } from '../contract/still-clock.js';

// A golden data directory is stored as a flat folder. In its file names, `~` stands for `/`.

const ROOT = '/n1/';

const pathOf = (name: string): string => name.replace(/\.golden$/, '').replaceAll('~', '/');

/** Copies a golden data directory to a real directory, restoring its layout. */
export function copyGoldenDirectory(folder: string, directory: string): void {
  for (const name of readdirSync(folder)) {
    const path = join(directory, pathOf(name));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, readFileSync(join(folder, name)));
  }
}

/** Creates a simulated disk with a golden data directory at `/n1`. */
export function goldenDisk(folder: string): SimulatedDisk {
  const disk = new SimulatedDisk({ clock: stillClock, seed: 1 });
  for (const name of readdirSync(folder)) {
    const path = `${ROOT}${pathOf(name)}`;
    disk.open(path, 'create').write(readFileSync(join(folder, name)), 0);
  }
  return disk;
}
