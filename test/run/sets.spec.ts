import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { GATE_SECONDS_MAX, OUTSIDE_GATE, ROOTS, SHARED, SYSTEM_ONLY } from '../../jest.sets.mjs';
import { readDurations } from './durations.js';

const root = join(import.meta.dirname, '../..');

function sourcesIn(folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (!entry.isDirectory()) return path.endsWith('.ts') ? [path] : [];
    return ['node_modules', 'dist'].includes(entry.name) ? [] : sourcesIn(path);
  });
}

const sources = ROOTS.flatMap(sourcesIn);
const isIn = (list: string[], path: string) => list.some((entry) => path.startsWith(entry));

describe('the lists in jest.sets.mjs', () => {
  it('name only paths that exist', () => {
    const paths = [...SYSTEM_ONLY, ...SHARED, ...OUTSIDE_GATE];
    expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([]);
  });

  it('leave only suites of the system set out of the gate', () => {
    expect(OUTSIDE_GATE.filter((path) => !isIn([...SYSTEM_ONLY, ...SHARED], path))).toEqual([]);
  });

  // Any other suite that divided its cases would lose the share of the set in which it is not run.
  it('name as shared exactly the suites that divide their cases between the sets', () => {
    const importsShare = /import \{[^}]*\b(due|dueRuns)\b[^}]*\} from '.*\/share\.js'/;
    const dividing = sources.filter((path) =>
      importsShare.test(readFileSync(join(root, path), 'utf8')),
    );
    expect(dividing.sort()).toEqual([...SHARED].sort());
  });
});

describe('the gate', () => {
  const recorded = readDurations();
  const suites = sources.filter((path) => path.endsWith('.spec.ts'));
  const gateSuites = {
    quick: suites.filter((path) => !isIn(SYSTEM_ONLY, path)),
    system: suites.filter(
      (path) => isIn([...SYSTEM_ONLY, ...SHARED], path) && !isIn(OUTSIDE_GATE, path),
    ),
  };

  it('has a time for each system suite, which `npm run test:system -- --record <path>` saves', () => {
    expect(gateSuites.system.filter((path) => !(path in recorded.system))).toEqual([]);
  });

  // Most suites of the quick set take less than a second, so a new one needs no recorded time.
  it.each(['quick', 'system'])('stays within the budget of the %s set', (set) => {
    const seconds = gateSuites[set].reduce((sum, path) => sum + (recorded[set][path] ?? 1), 0);
    expect(seconds).toBeLessThanOrEqual(GATE_SECONDS_MAX[set]);
  });
});
