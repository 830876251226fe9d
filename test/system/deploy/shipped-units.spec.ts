import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { renderJobUnits, renderNodeUnit } from '@metad/setup/systemd-units.js';
import { verifyUnits } from '../../deploy/systemd-analyze.js';
import { describeWith, missingProgram } from '../../fixtures/needs.js';

const units = join(import.meta.dirname, '../../../deploy/systemd');
const NODE = 'metad@.service';

let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'metad-shipped-units-'))));
afterEach(() => rmSync(folder, { recursive: true }));

describeWith(missingProgram('systemd-analyze'), 'systemd-analyze', () => {
  it('accepts every unit of deploy/systemd', () => {
    expect(verifyUnits(units)).toContain(NODE);
  });

  it.each([
    ['ProtectHome', 'ProtectHouse'],
    ['.bin/metad', '.bin/missing'],
  ])('would report %s misspelt as %s', (right, wrong) => {
    writeFileSync(
      join(folder, NODE),
      readFileSync(join(units, NODE), 'utf8').replaceAll(right, wrong),
    );
    expect(() => verifyUnits(folder)).toThrow(wrong);
  });

  it.each(['', '/srv/second'])('rates the exposure at 2 or less with the root "%s"', (root) => {
    const all = [[NODE, renderNodeUnit(root)], ...renderJobUnits(root)];
    const services = all.filter(([name]) => name.endsWith('.service'));
    expect(services).toHaveLength(4);
    for (const [name, text] of services) {
      writeFileSync(join(folder, name), text);
      const args = ['security', '--offline=true', join(folder, name)];
      const report = execFileSync('systemd-analyze', args, { encoding: 'utf8' });
      expect(Number(/Overall exposure level .*: ([\d.]+)/.exec(report)[1])).toBeLessThanOrEqual(2);
    }
  });
});

describe("the commands of the node's pause", () => {
  /** Runs the script of a setting, in which `sleep` only prints its argument. */
  function run(setting: string, SERVICE_RESULT = ''): string {
    const unit = readFileSync(join(units, NODE), 'utf8').replaceAll('\\\n', ' ');
    const [, quoted] = new RegExp(`^${setting}=-/bin/sh -c '(.*)'$`, 'm').exec(unit);
    const script = quoted.replaceAll('%t', folder).replaceAll('%i', 'n1').replaceAll('$$', '$');
    const env = { ...process.env, SERVICE_RESULT };
    const args = ['-c', `sleep() { echo "$1"; }; ${script}`];
    return execFileSync('/bin/sh', args, { env, encoding: 'utf8' });
  }

  /** Ends a run of the node, and returns the seconds by which its next start is delayed. */
  function pauseAfter(result: string): number {
    run('ExecStopPost', result);
    return parseInt(run('ExecStartPre'));
  }

  beforeEach(() => {
    mkdirSync(join(folder, 'metad-n1'));
    expect(run('ExecStartPre')).toBe('0\n');
  });

  it('double it after each failure, up to a minute', () => {
    const pauses = Array.from({ length: 8 }, () => pauseAfter('exit-code'));
    expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 60, 60]);
  });

  it("end it after an operator's restart", () => {
    expect(['signal', 'signal', 'success', 'signal'].map(pauseAfter)).toEqual([1, 2, 0, 1]);
  });

  it('end it after a long run', () => {
    expect(pauseAfter('signal')).toBe(1);
    utimesSync(join(folder, 'metad-n1/pause'), 0, 0);
    expect(pauseAfter('signal')).toBe(0);
  });
});
