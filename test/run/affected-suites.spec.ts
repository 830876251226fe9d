import { describe, expect, it } from '@jest/globals';
import { affectedSuites } from './affected-suites.js';
import { gateSecondsMax, selectForGate } from './gate.js';
import { partOf } from './parts.js';

const suite = (path, more = {}) => ({ path, seconds: 10, covers: [], inputs: [], ...more });
const pathsOf = (some) => some.map(({ path }) => path);

const backup = suite('test/system/backup/s3.long.spec.ts', { inputs: ['test/fixtures/s3-server.ts'] });
const restore = suite('test/system/backup/restore/twice.long.spec.ts', { seconds: 20 });
const verbs = suite('test/system/metactl/verbs.long.spec.ts', { covers: ['src/admin'] });
const sql = suite('test/system/projection/sql.long.spec.ts', { inputs: ['docs/guides/sql.md'] });
const cqrs = suite('libs/client/src/cqrs/checkpoint.system.spec.ts');
const chart = suite('test/system/deploy/chart.spec.ts');
const go = suite('test/system/go/writes.long.spec.ts');
const example = suite('examples/own-kinds/own-kinds.long.spec.ts');
const suites = [backup, restore, verbs, sql, cqrs, chart, go, example];

describe('the system suites for a change', () => {
  it.each([
    ['libs/backup/src/create/make-backup.ts', [backup, restore]],
    ['libs/backup/src/restore/restore.ts', [restore, backup]],
    ['src/projection/projection-runtime.ts', [sql]],
    ['libs/projection/src/rebuild/swap.ts', [sql]],
    ['libs/client/src/index.ts', [cqrs]],
    ['libs/go/cache.go', [go]],
    ['deploy/helm/metad/values.yaml', [chart]],
    ['src/admin/members/add.ts', [verbs]],
    ['src/administration.ts', []],
    [restore.path, [restore]],
    ['test/system/metactl/verbs/nodes.ts', [verbs]],
    ['test/fixtures/s3-server.ts', [backup]],
    ['examples/own-kinds/src/pool.ts', [example]],
    ['docs/guides/sql.md', [sql]],
    ['libs/client/README.md', []],
    ['libs/backup/src/manifest.spec.ts', []],
    ['CHANGELOG.md', []],
  ])('are found for %s', (file, affected) => {
    expect(pathsOf(affectedSuites([[file]], suites))).toEqual(pathsOf(affected));
  });

  it('are each named once, in the order of the newest change that affects them', () => {
    const changes = [
      [],
      ['src/admin/add.ts', restore.path],
      ['README.md'],
      ['libs/backup/src/s3.ts'],
    ];
    expect(pathsOf(affectedSuites(changes, suites))).toEqual(pathsOf([restore, verbs, backup]));
  });

  it('do not include the users of a fixture that most suites have', () => {
    const inputs = ['test/fixtures/eventually.ts'];
    const users = Array.from({ length: 31 }, (_, at) => suite(`test/${at}.spec.ts`, { inputs }));
    expect(affectedSuites([inputs], users)).toEqual([]);
    expect(affectedSuites([inputs], users.slice(1))).toHaveLength(30);
  });
});

describe('the gate', () => {
  const core = suite('test/system/node/start.long.spec.ts', { seconds: 100 });
  const machine = suite('test/system/deploy/systemd.machine.spec.ts');
  const select = (affected) => pathsOf(selectForGate([core, ...suites, machine], affected));

  it('runs the core once, whether or not it is affected', () => {
    expect(select([])).toEqual([core.path]);
    expect(select([sql, core])).toEqual([core.path, sql.path]);
  });

  it('takes suites in order until the budget is spent, and passes over those that do not fit', () => {
    const seconds = (gateSecondsMax - core.seconds - sql.seconds) / 5;
    const long = Array.from({ length: 6 }, (_, at) => suite(`test/${at}.spec.ts`, { seconds }));
    expect(select([...long, sql, verbs])).toEqual(pathsOf([core, ...long.slice(0, 5), sql]));
  });

  it('leaves out a suite that alone would outlast the budget of one worker', () => {
    expect(select([{ ...sql, seconds: gateSecondsMax / 3 + 1 }])).toEqual([core.path]);
  });

  it('never selects a suite that boots machines, which is a part of its own', () => {
    expect(select([machine])).toEqual([core.path]);
    expect(partOf(machine)).toBe('systemd');
  });
});
