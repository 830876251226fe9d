import { describe, expect, it } from '@jest/globals';
import { changedDependencies } from './lock-file.js';

const needs = (...names) => Object.fromEntries(names.map((name) => [name, '*']));
const lock = {
  '': {
    version: '1',
    dependencies: needs('orm', 'pg', '@a/broker'),
    devDependencies: needs('lint'),
  },
  benchmark: { version: '1', dependencies: needs('peer') },
  'node_modules/benchmark': { link: true },
  'node_modules/peer': { version: '1' },
  'node_modules/orm': { version: '1', peerDependencies: needs('pg', 'absent') },
  'node_modules/pg': { version: '1', dependencies: needs('pool') },
  'node_modules/pool': { version: '1', dependencies: needs('pg', 'id') },
  'node_modules/id': { version: '1' },
  'node_modules/lint': { version: '1', integrity: 'a' },
  'node_modules/@a/broker': { version: '1', dependencies: needs('id', 'keys') },
  'node_modules/@a/broker/node_modules/keys': { version: '1', optionalDependencies: needs('id') },
  'node_modules/@a/broker/node_modules/id': { version: '2' },
};

describe('a change of the lock file', () => {
  it.each([
    ['node_modules/orm', ['orm']],
    ['node_modules/id', ['orm', 'pg']],
    ['node_modules/@a/broker/node_modules/id', ['@a/broker']],
    ['node_modules/peer', ['peer']],
    ['', []],
    ['benchmark', []],
  ])('in the version of "%s" affects %j', (folder, names) => {
    const changed = { ...lock, [folder]: { ...lock[folder], version: '9' } };
    expect(changedDependencies(lock, changed)).toEqual(names);
  });

  it('affects a package whose content differs, but not one whose description does', () => {
    const withLint = (more) => ({
      ...lock,
      'node_modules/lint': { ...lock['node_modules/lint'], ...more },
    });
    expect(changedDependencies(lock, withLint({ integrity: 'b' }))).toEqual(['lint']);
    expect(changedDependencies(lock, withLint({ dev: true }))).toEqual([]);
  });

  it('affects the users of a copy that is added or removed', () => {
    const { 'node_modules/@a/broker/node_modules/id': _, ...deduplicated } = lock;
    expect(changedDependencies(lock, deduplicated)).toEqual(['@a/broker']);
    expect(changedDependencies(deduplicated, lock)).toEqual(['@a/broker']);
  });
});
