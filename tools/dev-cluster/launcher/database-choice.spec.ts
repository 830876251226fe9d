import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { NoPostgres } from '../postgres/binaries.js';
import { chooseDatabase } from './database-choice.js';

let dataDir: string;
const installed = async () => '/bin';
const missing = () => Promise.reject(new NoPostgres('not installed'));

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'metad-choice-'));
});
afterEach(() => rmSync(dataDir, { recursive: true }));

it.each([
  ['auto', true, [], 'postgres', null],
  ['auto', false, [], 'pglite', null],
  ['auto', true, ['pglite'], 'pglite', null],
  ['auto', false, ['postgres'], 'pglite', 'postgres'],
  ['auto', true, ['pglite', 'postgres'], 'postgres', 'pglite'],
  ['postgres', true, ['pglite'], 'postgres', 'pglite'],
  ['pglite', true, ['postgres'], 'pglite', 'postgres'],
] as const)(
  '--database %s, PostgreSQL installed: %s, subfolders %j: uses %s',
  async (requested, isInstalled, subfolders, database, other) => {
    for (const name of subfolders) mkdirSync(join(dataDir, name));
    const find = isInstalled ? installed : missing;
    const choice = await chooseDatabase({ database: requested, dataDir }, find);
    expect(choice).toMatchObject({ database, other });
  },
);

it('does not replace a PostgreSQL that was requested', async () => {
  const choice = chooseDatabase({ database: 'postgres', dataDir }, missing);
  await expect(choice).rejects.toBeInstanceOf(NoPostgres);
});
