import { describe, expect, it } from '@jest/globals';
import type { NodeReport } from '@metad/contract/node-report';
import { buildPartitionViews } from '@metad/contract/status';
import { NodeReadiness } from './node-readiness.js';

const MEMBERS = ['n1', 'n2', 'n3'];

/** A report with the partitions 0 to 6, which n1 leads. */
function report(
  node,
  { state = 'serving', replica = 'running', commit = 10, applied = commit, projections = [] } = {},
) {
  const role = node === 'n1' ? 'leader' : 'follower';
  const status = [role, 1, commit, applied, replica, null, 0, null];
  return {
    node,
    facts: { state },
    memberships: [{ voters: MEMBERS, learners: [] }],
    replicas: [0, 1, 2, 3, 4, 5, 6].map((partition) => [partition, ...status]),
    placement: null,
    projections,
  } as unknown as NodeReport;
}

const overview = (...reports: NodeReport[]) => ({
  reports,
  away: MEMBERS.filter((node) => !reports.some((one) => one.node === node)),
  partitions: buildPartitionViews(reports),
});

const missingOnN2 = (options) =>
  new NodeReadiness(['n2']).findMissing(overview(report('n1'), report('n2', options)));

const table = (name, state, reason = null, lagMs = 0) => ({ name, state, reason, lagMs });
const ALL = 'partition 0, 1, 2, 3, 4 and 2 more';

describe('NodeReadiness', () => {
  it('waits for all members unless nodes are named', () => {
    const withoutN3 = overview(report('n1'), report('n2'));
    expect(new NodeReadiness([]).findMissing(withoutN3)).toEqual(['n3 does not answer']);
    expect(new NodeReadiness(['n1', 'n2']).findMissing(withoutN3)).toEqual([]);
    expect(new NodeReadiness(['n9']).findMissing(withoutN3)).toEqual(['n9 is not a member']);
  });

  it('does not take an empty list of members for a ready cluster', () => {
    expect(new NodeReadiness([]).findMissing({ reports: [], away: [], partitions: [] })).toEqual([
      'no node has joined the cluster',
    ]);
  });

  it.each(['starting', 'drained', 'stopping'])('waits for a node that is %s', (state) => {
    expect(missingOnN2({ state })).toEqual([`n2 is ${state}`]);
  });

  it.each(['joining', 'installing', 'corrupt'])('waits for a replica that is %s', (replica) => {
    expect(missingOnN2({ replica })).toEqual([`n2, ${ALL}: the replica is ${replica}`]);
  });

  it('waits for a leader', () => {
    expect(new NodeReadiness(['n2']).findMissing(overview(report('n2')))).toEqual([
      `n2, ${ALL}: there is no leader`,
    ]);
  });

  it('waits for the entries that were committed at first, and not for later ones', () => {
    const readiness = new NodeReadiness(['n2']);
    const at = (commit, applied) =>
      readiness.findMissing(overview(report('n1', { commit }), report('n2', { commit: applied })));
    expect(at(100, 50)).toEqual([`n2, ${ALL}: the replica is behind`]);
    expect(at(200, 99)).toHaveLength(1);
    expect(at(300, 100)).toEqual([]);
  });

  it('waits for tables that are missing or behind, but not for paused ones', () => {
    const projections = [
      table('tenant', 'connecting', 'no database'),
      table('resource', 'connecting', 'no database'),
      table('history', 'live', null, 60_000),
      table('instance', 'live', null, 200),
      table('lock', 'paused', 'an operator', 60_000),
    ];
    expect(missingOnN2({ projections })).toEqual([
      'n2, projection tenant, resource: connecting (no database)',
      'n2, projection history: the tables are behind',
    ]);
  });
});
