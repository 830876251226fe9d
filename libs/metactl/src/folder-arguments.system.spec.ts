import { Readable } from 'node:stream';
import { expect, it } from '@jest/globals';
import { readPemFile, readTextFile } from '@metad/settings/files/text-file.js';
import { MirrorState } from './mirror/mirror-state.js';
import { prepareBytes } from './import/import-source.js';
import { loadImportState } from './import/import-state.js';
import { writeExportFile } from './records/export-output.js';

const path = import.meta.dirname;

it.each<[string, () => unknown]>([
  ['a text file', () => readTextFile(path, 1_024)],
  ['a certificate', () => readPemFile(path)],
  ['an import', () => prepareBytes(path)],
  ['the state of an import', () => loadImportState(path)],
  ['the state of a mirror', () => MirrorState.read(path, 'etcd', undefined as never)],
  ['an export', () => writeExportFile(path, Readable.from([]))],
])('explains that %s cannot be a folder', async (_, use) => {
  await expect(Promise.resolve().then(use)).rejects.toThrow(
    'the path is a folder; name a file instead',
  );
});
