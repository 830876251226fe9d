import { describe, expect, it } from '@jest/globals';
import { buildPartitionViews } from '@metad/contract/status';
import { sampleReplica, sampleNodeReport } from '@metad/diagnosis/testing/sample-report.js';

const only = (...reports: Parameters<typeof buildPartitionViews>[0][number][]) => {
  const [view] = buildPartitionViews(reports);
  if (view === undefined) throw new Error('no partition');
  return view;
};
const n = (name: string, row: ReturnType<typeof sampleReplica>) =>
  sampleNodeReport(name, { replicas: [row] });

describe('a partition', () => {
  it('has the leader of the newest term, and no problems if all replicas are caught up', () => {
    const view = only(
      n('n1', sampleReplica('follower')),
      n('n2', sampleReplica('leader')),
      n('n3', sampleReplica('leader', { term: 1 })),
    );
    expect(view).toMatchObject({ leader: 'n2', term: 2, commit: 10, problems: [] });
    expect(view.replicas.map(({ node, lag }) => [node, lag])).toEqual([
      ['n1', 0],
      ['n2', 0],
      ['n3', 0],
    ]);
  });

  it('has no leader if no replica reports the leader role', () => {
    const view = only(n('n1', sampleReplica('follower')), n('n2', sampleReplica('candidate')));
    expect(view).toMatchObject({ leader: null, problems: ['no-leader', 'no-quorum-margin'] });
  });

  it('shows the replica of an unresponsive node as unreachable', () => {
    const view = only(n('n1', sampleReplica('leader')), n('n2', sampleReplica('follower')));
    expect(view.replicas[2]).toMatchObject({ node: 'n3', role: null, state: null });
    expect(view.problems).toEqual(['no-quorum-margin']);
  });

  it('has no margin to warn of once its quorum is lost', () => {
    const alone = n('n1', sampleReplica('candidate'));
    expect(only(alone).problems).toEqual(['no-leader', 'replica-away']);
    const stopped = n('n2', sampleReplica('follower', { state: 'stopped' }));
    expect(only(alone, stopped).problems).toEqual(['no-leader', 'replica-stopped', 'replica-away']);
  });

  it('flags replicas that lag, have stopped or are installing a snapshot', () => {
    const view = only(
      n('n1', sampleReplica('leader', { applied: 10 })),
      n('n2', sampleReplica('follower', { state: 'corrupt' })),
      n('n3', sampleReplica('follower', { state: 'installing' })),
    );
    expect(view.problems).toEqual(['replica-stopped', 'no-quorum-margin', 'replica-installing']);
    const far = sampleReplica('follower', { applied: -2_000 });
    expect(only(n('n1', sampleReplica('leader')), n('n2', far), n('n3', far)).problems).toContain(
      'lagging',
    );
  });

  it('has diverged when two replicas differ at the same index, and only then', () => {
    const other = sampleReplica('follower', { digest: 'e' });
    const behind = sampleReplica('follower', { digest: 'e', applied: 9 });
    const of = (row: typeof other) =>
      only(n('n1', sampleReplica('leader')), n('n2', row), n('n3', sampleReplica('follower')))
        .problems;
    expect(of(other)).toEqual(['diverged']);
    expect(of(behind)).toEqual([]);
  });
});

describe('partitions', () => {
  it('are sorted, whichever nodes report them', () => {
    const rows = [7, 3, 12].map((partition) => sampleReplica('leader', { partition }));
    const views = buildPartitionViews([sampleNodeReport('n1', { replicas: rows })]);
    expect(views.map(({ partition }) => partition)).toEqual([3, 7, 12]);
  });
});
