import { describe, expect, it } from '@jest/globals';
import type { NodeReport } from '@metad/contract/node-report';
import {
  describeMoveChange,
  maxReplicaLag,
  buildPartitionViews,
  reportedPlacement,
  summarizePlacement,
} from '@metad/contract/status';
import { encodePlacement } from '../node/placement-report.js';
import { sampleNodeReport, sampleReplica } from '@metad/diagnosis/testing/sample-report.js';

const voters = ['n1', 'n2', 'n3'];

const placed = (settled: string[], target = settled) => ({
  generation: target === settled ? 0 : 1,
  settledGeneration: 0,
  settledIndex: 0,
  holders: [...new Set([...settled, ...target])],
  settled,
  target,
});

const placementOf = (...partitions: ReturnType<typeof placed>[]) =>
  encodePlacement({ placement: { factor: 3, partitions } });

/** Returns the reports of partition 1's three voters while the partition moves from n1 to n4. */
function reportsDuringMove(...others: NodeReport[]): NodeReport[] {
  const placement = placementOf(placed(voters, ['n2', 'n3', 'n4']));
  const memberships = [{ voters, learners: ['n4'] }];
  const reports = voters.map((node) => {
    const replicas = [sampleReplica(node === 'n2' ? 'leader' : 'follower')];
    return sampleNodeReport(node, { placement, memberships, replicas });
  });
  return [...reports, ...others];
}

describe('the reported placement', () => {
  it('is null if every node holds every partition', () => {
    expect(encodePlacement({})).toBeNull();
    expect(reportedPlacement([sampleNodeReport('n1')])).toBeNull();
  });

  it('comes from the node that has applied the most entries of partition 0', () => {
    const report = (applied: number, placement: NodeReport['placement']) =>
      sampleNodeReport('n1', {
        placement,
        replicas: [sampleReplica('follower', { partition: 0, applied })],
      });
    const moving = placementOf(placed(voters), placed(voters, ['n2', 'n3', 'n4']));
    const reply = reportedPlacement([report(5, null), report(6, moving)]);
    const { moves, ...summary } = summarizePlacement(reply!);
    expect(summary).toEqual({ factor: 3, moving: 1 });
    expect(moves.map((move) => [move.partition, describeMoveChange(move)])).toEqual([
      [2, '+n4 -n1'],
    ]);
    expect(reportedPlacement([report(7, null), report(6, moving)])).toBeNull();
  });
});

describe('a placed partition', () => {
  it('is listed without a leader if none of its nodes answers', () => {
    const [view] = buildPartitionViews([
      sampleNodeReport('n4', { placement: placementOf(placed(voters)) }),
    ]);
    expect(view).toMatchObject({ partition: 1, leader: null, term: 0, commit: 0, voters });
    expect(view?.problems).toEqual(['no-leader', 'replica-away']);
  });

  it('has no problem and no lag while a move fills a new replica', () => {
    const filling = sampleReplica('follower', { applied: -5_000, state: 'installing' });
    for (const replicas of [[], [filling]]) {
      const views = buildPartitionViews(reportsDuringMove(sampleNodeReport('n4', { replicas })));
      expect(views[0]?.problems).toEqual([]);
      expect(views[0]?.replicas[3]).toMatchObject({ node: 'n4', isIncoming: true });
      expect(maxReplicaLag(views)).toBe(0);
    }
  });

  it('has a problem if the new replica has stopped or its node is down', () => {
    const stopped = [sampleReplica('follower', { state: 'stopped' })];
    const problemsWith = (...others: NodeReport[]) =>
      buildPartitionViews(reportsDuringMove(...others))[0]?.problems;
    expect(problemsWith(sampleNodeReport('n4', { replicas: stopped }))).toEqual([
      'replica-stopped',
    ]);
    expect(problemsWith()).toEqual(['replica-away']);
  });

  it('has too few voters while a replaced member is missing', () => {
    const pair = ['n1', 'n2'];
    const reports = pair.map((node, at) => {
      const role = at === 0 ? 'leader' : 'follower';
      const user = sampleReplica(role).with(7, 1) as unknown as NodeReport['replicas'][number];
      return sampleNodeReport(node, {
        placement: placementOf(placed(pair)),
        memberships: [voters, pair].map((nodes) => ({ voters: nodes, learners: [] })),
        replicas: [sampleReplica(role, { partition: 0 }), user],
      });
    });
    expect(buildPartitionViews(reports)[1]?.problems).toEqual(['too-few-voters']);
  });

  it('ignores the configuration of a replica that has moved away', () => {
    const settled = ['n2', 'n3', 'n4'];
    const [view] = buildPartitionViews([
      sampleNodeReport('n1', {
        placement: placementOf(placed(settled)),
        replicas: [sampleReplica('follower')],
      }),
    ]);
    expect(view?.voters).toEqual(settled);
  });
});
