import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { migrationInstructions, wasLastStartedByFirstRelease } from './first-release-folder.js';

describe('a data folder of release 0.1', () => {
  it('gets commands that name every node and quote paths for the shell', () => {
    const text = migrationInstructions('/my data', ['n3', 'n1']);
    expect(text).toContain(
      "migrate '/my data/n1' '/my data/n3' --node n1 --members n1,n2,n3 --data-dir '/my data-migrated/n1'",
    );
    expect(text).toMatch(/ start --nodes 3 --data '\/my data-migrated'$/);
  });

  it('is recognized by an environment file without a node secret', () => {
    const folder = mkdtempSync(join(tmpdir(), 'metad-folder-'));
    try {
      expect(wasLastStartedByFirstRelease(folder)).toBe(false);
      writeFileSync(join(folder, 'n1.env'), 'METAD_NODE="n1"\n');
      expect(wasLastStartedByFirstRelease(folder)).toBe(true);
      writeFileSync(join(folder, 'n1.env'), 'METAD_NODE="n1"\nMETAD_NODE_SECRET="s"\n');
      expect(wasLastStartedByFirstRelease(folder)).toBe(false);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
