import { describe, expect, it } from '@jest/globals';
import { sampleNodeReport } from '../testing/sample-report.js';
import { findFailedBackups } from './backup-problems.js';
import { findDatabaseFailures } from './database-problems.js';
import { findMissingMembers } from './member-problems.js';
import { findWeakNodeSecrets } from './node-secret-problems.js';

const reportsOf = (...all) =>
  all.map((facts, at) => ({
    node: `n${at + 1}`,
    facts: { ...sampleNodeReport('n1').facts, ...facts },
  }));

describe('the members that have not joined', () => {
  const systemWithLags = (...lags) => [
    {
      partition: 0,
      leader: 'n1',
      replicas: lags.map((lag, at) => ({ node: `n${at + 1}`, state: 'running', lag })),
    },
  ];

  it('are named and counted', () => {
    const reports = reportsOf({ expectedMembers: ['n3', 'n2'] });
    expect(findMissingMembers(reports, systemWithLags(0))).toEqual([
      'only 1 of 3 members has joined: start n2, n3 with empty data directories, or remove them with metactl member remove',
    ]);
  });

  it('are found although the leader reports none', () => {
    const reports = reportsOf({}, { expectedMembers: ['n3'] });
    expect(findMissingMembers(reports, systemWithLags(0, 0))).toEqual([
      'only 2 of 3 members have joined: start n3 with an empty data directory, or remove it with metactl member remove',
    ]);
  });

  it('are not taken from a replica that is behind', () => {
    const reports = reportsOf({ expectedMembers: [] }, { expectedMembers: ['n3'] });
    expect(findMissingMembers(reports, systemWithLags(0, 2))).toEqual([]);
  });
});

it('names each failure of the database once, except that of a node which has withdrawn', () => {
  const refused = { databaseFailure: 'refused' };
  const withdrawn = { ...refused, withdrawal: 'refused' };
  const reports = reportsOf(refused, {}, refused, withdrawn, { databaseFailure: 'silent' });
  expect(findDatabaseFailures(reports)).toEqual([
    'n1, n3 cannot use the database: refused',
    'n5 cannot use the database: silent',
  ]);
});

it('names the nodes whose secret protects nothing', () => {
  const missing = { nodeSecretWeakness: 'is not set' };
  expect(findWeakNodeSecrets(reportsOf(missing, {}, missing))).toEqual([
    expect.stringMatching(/^METAD_NODE_SECRET is not set on n1, n3, so another user/),
  ]);
});

it('gives the latest error of each step of a backup, on one line', () => {
  const failure = (step, at, error) => ({ backupFailures: [{ place: '/b', step, at, error }] });
  const reports = reportsOf(
    failure('create', 1_000, 'no\nspace'),
    failure('create', 0, 'earlier'),
    failure('verify', 2_000, 'EACCES'),
    {},
  );
  expect(findFailedBackups(reports)).toEqual([
    'the backup to /b failed at 1970-01-01T00:00:01Z: no space',
    'the backup /b could not be verified at 1970-01-01T00:00:02Z: EACCES',
  ]);
});
