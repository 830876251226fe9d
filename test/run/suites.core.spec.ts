// @covers test/run
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { affectedSuites, foldersOf } from './affected-suites.js';
import { pathsAffectedBy } from './changes.js';
import { readDurations } from './durations.js';
import { gateSecondsMax, selectForGate } from './gate.js';
import { partOf, partSecondsMax, partsOf } from './parts.js';
import { isCoreSuite, listSuites, readSystemSuites, totalSeconds } from './suites.js';

const root = join(import.meta.dirname, '../..');
const read = (path) => readFileSync(join(root, path), 'utf8');
const foldersIn = (parent) =>
  readdirSync(join(root, parent), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => `${parent}/${name}`);

const suites = readSystemSuites();
const pathsOf = (some) => some.map(({ path }) => path);
const productFolders = [...['src', 'libs', 'tools'].flatMap(foldersIn), 'deploy', 'migrations'];

describe('the system suites', () => {
  it('are in the quick set too only if they are named as shared', () => {
    const quick = listSuites('quick');
    expect(quick).toContain('test/run/summary.spec.ts');
    expect(pathsOf(suites)).not.toContain('test/run/summary.spec.ts');
    expect(pathsOf(suites).filter((path) => quick.includes(path))).toEqual(
      pathsOf(suites).filter((path) => path.includes('.shared.')),
    );
  });

  it('are each in the folder of what they test, or say what they cover', () => {
    const areas = [...productFolders, ...foldersIn('examples')].map(
      (folder) => foldersOf(`${folder}/`)[0],
    );
    const unplaced = suites.filter(
      ({ path, covers }) =>
        covers.length === 0 && !areas.filter(Boolean).includes(foldersOf(path)[0]),
    );
    expect(pathsOf(unplaced)).toEqual([]);
  });

  it('test every folder of the product', () => {
    const isUntested = (folder) => affectedSuites([[`${folder}/file.ts`]], suites).length === 0;
    expect(productFolders.filter(isUntested)).toEqual([]);
  });

  it.each([
    ['libs/metactl/src/mirror/file.ts', 'test/system/metactl/mirror.long.spec.ts'],
    ['libs/backup/src/migrate/file.ts', 'test/system/backup/migrate/migrate.long.spec.ts'],
    ['libs/setup/src/file.ts', 'test/system/deploy/init-chart.spec.ts'],
    ['libs/settings/src/files/file.ts', 'test/system/settings/input-files.long.spec.ts'],
    ['libs/diagnosis/src/health/file.ts', 'test/system/dashboard/findings.long.spec.ts'],
    ['libs/diagnosis/src/audit/file.ts', 'test/system/audit/proved-identity.long.spec.ts'],
    ['libs/terminal/src/file.ts', 'test/system/metactl/flags.spec.ts'],
  ])('that %s affects include %s', (file, path) => {
    expect(pathsOf(affectedSuites([[file]], suites))).toContain(path);
  });

  const { packages } = JSON.parse(read('package-lock.json'));
  const affectedByEntry = (folder) => {
    const changed = { ...packages, [folder]: { ...packages[folder], version: 'next' } };
    return affectedSuites([pathsAffectedBy(root, packages, changed)], suites);
  };
  const affectedByPackage = (name) => affectedByEntry(`node_modules/${name}`);

  it("are not affected by metad's own version in the lock file", () => {
    expect(affectedByEntry('')).toEqual([]);
  });

  it('test every dependency of the product', () => {
    const names = Object.keys(JSON.parse(read('package.json')).dependencies);
    expect(names.filter((name) => affectedByPackage(name).length === 0)).toEqual([]);
  });

  it.each([
    ['@nats-io/transport-node', 'test/system/transport/broker-identity.long.spec.ts'],
    ['@nats-io/nuid', 'test/system/transport/broker-identity.long.spec.ts'],
    ['typeorm', 'test/system/client/read-model/tables.spec.ts'],
  ])('that test the private parts of %s are in the gate when it changes', (name, path) => {
    expect(pathsOf(selectForGate(suites, affectedByPackage(name)))).toContain(path);
  });

  it('are all affected by the compiler', () => {
    expect(affectedByPackage('@swc/core')).toHaveLength(suites.length);
  });

  // Any other suite that divided its cases would lose the share of the set in which it is not run.
  it('are named as shared if they divide their cases between the sets', () => {
    const dividing = suites.filter(({ path }) =>
      /import \{[^}]*\b(due|dueRuns)\b[^}]*\} from '.*\/share\.js'/.test(read(path)),
    );
    expect(pathsOf(dividing)).toEqual(pathsOf(suites).filter((path) => path.includes('.shared.')));
  });

  it('need only programs that .ci/run can install', () => {
    const installers = Array.from(read('.ci/run').matchAll(/^ +([\w-]+)\) /gm), ([, name]) => name);
    const programs = suites.flatMap((suite) => suite.programs);
    expect(programs.filter((program) => !installers.includes(program))).toEqual([]);
  });

  it('need the programs of their helpers', () => {
    const { programs } = suites.find(({ path }) => path === 'test/system/backup/s3.long.spec.ts');
    expect(programs).toEqual(['minio']);
  });
});

describe('the budget', () => {
  it('of the gate leaves most of its time to the affected suites', () => {
    expect(totalSeconds(suites.filter(isCoreSuite))).toBeLessThanOrEqual(gateSecondsMax / 8);
  });

  it.each(['src/bucket', 'src/dashboard', 'libs/projection/src/rebuild'])(
    'of the gate holds the suites in the area of %s',
    (folder) => {
      const [area] = foldersOf(`${folder}/`);
      const own = suites.filter(({ path }) => foldersOf(path)[0] === area);
      const selected = selectForGate(suites, affectedSuites([[`${folder}/file.ts`]], suites));
      expect(pathsOf(selected)).toEqual(expect.arrayContaining(pathsOf(own)));
    },
  );

  it.each(partsOf(suites))('of the part %s holds its suites', (part) => {
    const own = suites.filter((suite) => partOf(suite) === part);
    expect(totalSeconds(own)).toBeLessThanOrEqual(partSecondsMax);
  });

  // Two suites run at once, so this limit keeps `npm test` under three minutes with Node 24.
  it('of the quick set holds its suites', () => {
    const seconds = Object.values(readDurations().quick).reduce((sum, one) => sum + one, 0);
    expect(seconds).toBeLessThanOrEqual(700);
  });
});
