// @covers test/run
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { readChanges } from './changes.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-changes-'));
afterAll(() => rmSync(folder, { recursive: true }));

const git = (...args) =>
  execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...args], {
    cwd: folder,
    stdio: 'pipe',
  });

function write(file, text = file) {
  mkdirSync(dirname(join(folder, file)), { recursive: true });
  writeFileSync(join(folder, file), text);
}

function commit() {
  git('add', '--all');
  git('commit', '--no-gpg-sign', '--message', 'A change');
}

describe('the changes of a repository', () => {
  it('are empty without a history', () => {
    expect(readChanges(folder, null)).toEqual([]);
  });

  it('begin with the uncommitted files, and name both sides of a move', () => {
    git('init');
    write('a/one.ts');
    write('a/twö.ts');
    commit();
    git('mv', 'a/one.ts', 'one.ts');
    commit();
    const moved = ['a/one.ts', 'one.ts'];
    expect(readChanges(folder, null)).toEqual([[], moved, ['a/one.ts', 'a/twö.ts']]);
    write('one.ts', 'changed');
    write('b/new.ts');
    expect(readChanges(folder, 'HEAD~1')).toEqual([['one.ts', 'b/new.ts'], moved]);
  });

  it('include the importers of the packages that the lock file changes', () => {
    const lock = (own, pool) => {
      const packages = {
        '': { version: own, dependencies: { pg: '*', 'pg-other': '*' } },
        'node_modules/pg': { version: '1', dependencies: { pool: '*' } },
        'node_modules/pg-other': { version: '1' },
        'node_modules/pool': { version: pool },
      };
      write('package-lock.json', JSON.stringify({ version: own, packages }));
    };
    write('c/static.ts', "import { Pool } from 'pg';");
    write('c/lazy.ts', "await import('pg/lib/client.js');");
    write('c/other.ts', "import 'pg-other'; describe('pg');");
    lock('1', '1');
    commit();
    lock('2', '1');
    commit();
    lock('2', '2');
    const affected = ['package-lock.json', 'node_modules/pg', 'c/lazy.ts', 'c/static.ts'];
    expect(readChanges(folder, 'HEAD~1')).toEqual([affected, ['package-lock.json']]);
    commit();
    expect(readChanges(folder, 'HEAD~2')).toEqual([[], affected, ['package-lock.json']]);
  });
});
