import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { verifyUnits } from '../../deploy/systemd-analyze.js';
import { describeWith, missingProgram } from '../../fixtures/needs.js';

const units = join(import.meta.dirname, '../../../deploy/systemd');
const NODE = 'metad@.service';

describeWith(missingProgram('systemd-analyze'), 'systemd-analyze', () => {
  it('accepts every unit of deploy/systemd', () => {
    expect(verifyUnits(units)).toContain(NODE);
  });

  it.each([
    ['ProtectHome', 'ProtectHouse'],
    ['.bin/metad', '.bin/missing'],
  ])('would report %s misspelt as %s', (right, wrong) => {
    const folder = mkdtempSync(join(tmpdir(), 'metad-wrong-unit-'));
    writeFileSync(
      join(folder, NODE),
      readFileSync(join(units, NODE), 'utf8').replaceAll(right, wrong),
    );
    expect(() => verifyUnits(folder)).toThrow(wrong);
    rmSync(folder, { recursive: true });
  });
});
