import { setTimeout as sleep } from 'node:timers/promises';
import type { MetadClient } from '@metad/client';
import { fillInBatches } from './filled-kinds.js';

export const FOLDER = {
  kind: 'folder',
  about: 'A parent',
  key: ['folder'],
  fields: {},
  cascade: true,
} as const;
export const FILE = {
  kind: 'file',
  about: 'A child',
  key: ['folder', 'name'],
  fields: {},
  parent: { kind: 'folder', by: ['folder'], required: true },
} as const;

/** Creates a folder that is named after the number of its files. */
export async function fillFolder(metad: MetadClient, files: number): Promise<void> {
  const folder = `f${files}`;
  await metad.kind(FOLDER).put({ folder });
  await fillInBatches(metad, 'PutFile', files, (batch, at) => ({
    folder,
    name: `n${batch}-${at}`,
  }));
}

/** Deletes the folder that `fillFolder` has created, and waits for the end of its cascade. */
export async function deleteFolder(metad: MetadClient, files: number): Promise<void> {
  const [folders, folder] = [metad.kind(FOLDER), `f${files}`];
  await folders.delete(folder);
  // The lookups are load, for which a cascade pauses.
  while (await folders.find(folder)) await sleep(200);
}
