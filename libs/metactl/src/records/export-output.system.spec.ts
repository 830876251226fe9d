import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { writeExportFile } from './export-output.js';

let folder: string;
let file: string;

beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'export-output-'));
  file = join(folder, 'out.ndjson');
});
afterEach(() => fs.rmSync(folder, { recursive: true, force: true }));

async function* chunksOf(...chunks: (string | Error)[]) {
  for (const chunk of chunks) {
    if (chunk instanceof Error) throw chunk;
    yield await Promise.resolve(chunk);
  }
}

describe('the file of an export', () => {
  it.each([0, 2])('is unchanged if the export fails after %i chunks', async (count) => {
    fs.writeFileSync(file, 'before');
    const chunks = chunksOf(...Array<string>(count).fill('line\n'), new Error('query failed'));
    await expect(writeExportFile(file, chunks)).rejects.toThrow('query failed');
    expect(fs.readFileSync(file, 'utf8')).toBe('before');
    expect(fs.readdirSync(folder)).toEqual(['out.ndjson']);
  });

  it('is not created by an export that fails', async () => {
    await expect(writeExportFile(file, chunksOf('a', new Error('lost')))).rejects.toThrow('lost');
    expect(fs.readdirSync(folder)).toEqual([]);
  });

  it('keeps its permissions and the symbolic link that leads to it', async () => {
    const link = join(folder, 'latest');
    fs.writeFileSync(file, 'before', { mode: 0o600 });
    fs.symlinkSync(file, link);
    await writeExportFile(link, chunksOf('a', '', 'b'));
    expect(fs.readFileSync(file, 'utf8')).toBe('ab');
    expect(fs.statSync(file).mode & 0o777).toBe(0o600);
    expect(fs.lstatSync(link).isSymbolicLink()).toBe(true);
  });

  it('is named in the error if it cannot be written', async () => {
    const missing = join(folder, 'missing', 'out.csv');
    await expect(writeExportFile(missing, chunksOf('a'))).rejects.toThrow(
      `cannot write ${missing}: ENOENT: no such file or directory`,
    );
  });
});
