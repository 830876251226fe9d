import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { SetupFolder } from './folder.js';

const folder = new SetupFolder(mkdtempSync(join(tmpdir(), 'metad-setup-')));
afterAll(() => rmSync(folder.path, { recursive: true }));

it('refuses a second change while one runs', () => {
  folder.withLock(() => {
    expect(() => folder.withLock(() => 1)).toThrow(`in use by process ${process.pid}`);
  });
  expect(readdirSync(folder.path)).toEqual([]);
});

it('takes over the lock that a killed run has left', () => {
  writeFileSync(join(folder.path, '.lock'), '');
  expect(folder.withLock(() => 'changed')).toBe('changed');
});
