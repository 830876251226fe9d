import { copyFile, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { AuditHeadFile } from '../../src/audit/audit-head-file.js';
import { createUnreleased } from './released-files.js';

// The golden file is the `audit/heads.json` of a node's data directory.
const PATH = join(import.meta.dirname, 'golden/audit-heads-level-4.json');
const heads = {
  version: 1,
  incarnation: 'abc',
  origin: '1790000000.123456 16384 16502',
  links: {
    command: { place: 12, hash: 'c0ffee01'.repeat(8) },
    administration: { place: 0, hash: '' },
  },
} as const;

it('reads the heads of the audit chains, as written at feature level 4', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'metad-golden-'));
  const stored = join(folder, 'heads.json');
  const file = new AuditHeadFile(folder, (error) => {
    throw error;
  });
  try {
    await createUnreleased(PATH, 4, () => file.write(heads).then(() => readFile(stored)));
    await copyFile(PATH, stored);
    expect(await file.read()).toEqual(heads);
  } finally {
    await rm(folder, { recursive: true });
  }
});
