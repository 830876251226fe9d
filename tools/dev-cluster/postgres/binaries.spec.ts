import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { NoPostgres, findPostgres } from './binaries.js';

let folder: string;

async function installation(name: string, exitCode: number): Promise<string> {
  await mkdir(join(folder, name));
  await writeFile(join(folder, name, 'postgres'), `#!/bin/sh\nexit ${exitCode}\n`, { mode: 0o755 });
  return join(folder, name);
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'metad-binaries-'));
  await chmod(folder, 0o711);
});
afterEach(() => rm(folder, { recursive: true, force: true }));

it('takes the first PostgreSQL that runs', async () => {
  const folders = [folder, await installation('old', 1), await installation('new', 0)];
  expect(await findPostgres(folders)).toBe(join(folder, 'new'));
});

it('says how to get PostgreSQL if none runs', async () => {
  const finding = findPostgres([await installation('old', 1)]);
  await expect(finding).rejects.toBeInstanceOf(NoPostgres);
  await expect(finding).rejects.toThrow(/apt-get install postgresql.*DATABASE_URL/);
});
