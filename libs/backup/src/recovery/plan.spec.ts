import { describe, expect, it } from '@jest/globals';
import {
  NoRecovery,
  planRecovery,
  partitionsFromOutdatedReplicas,
  partitionsWithoutMajority,
  findUnresponsiveVoters,
  type SurvivingReplicaStatus,
} from './plan.js';

const voters = ['n1', 'n2', 'n3', 'n4', 'n5'];
const report = (node: string, partition: number, last: [term: number, index: number]) => ({
  node,
  partition,
  voters,
  state: 'quiet',
  firstIndex: 1,
  appliedIndex: 5,
  commitIndex: 5,
  lastTerm: last[0],
  lastIndex: last[1],
});
const about = { cluster: 'metad', incarnation: 'i' };
const dead = ['n3', 'n4', 'n5'];

describe('a recovery plan', () => {
  it('chooses the log with the highest term, then the longest, for each partition', () => {
    const reports: SurvivingReplicaStatus[] = [
      report('n1', 0, [3, 9]),
      report('n2', 0, [4, 7]),
      report('n1', 1, [4, 9]),
      report('n2', 1, [4, 7]),
    ];
    expect(planRecovery(about, reports, dead)).toEqual({
      ...about,
      dead,
      members: voters,
      partitions: [
        { partition: 0, node: 'n2', lastTerm: 4, lastIndex: 7, commitIndex: 5 },
        { partition: 1, node: 'n1', lastTerm: 4, lastIndex: 9, commitIndex: 5 },
      ],
    });
    expect(partitionsWithoutMajority(reports, dead)).toEqual([0, 1]);
  });

  it('is needed if too few voters report on a partition, regardless of other nodes', () => {
    const of = (node: string, partition: number) => ({
      ...report(node, partition, [3, 9]),
      voters: partition === 0 ? ['n1', 'n3'] : ['n1', 'n2'],
    });
    const reports = [of('n1', 0), of('n3', 0), of('n1', 1), of('n3', 1)];
    expect(findUnresponsiveVoters(reports)).toEqual({ lost: [1], silent: ['n2'] });
    expect(findUnresponsiveVoters([...reports, of('n2', 1)])).toEqual({ lost: [], silent: [] });
  });

  it('is rejected if a partition has no surviving replica with data', () => {
    const all = [{ partition: 0 }, { partition: 1, replicas: dead }];
    const system = report('n1', 0, [3, 9]);
    const empty = { ...report('n1', 1, [0, 0]), state: 'joining' };
    for (const reports of [[system], [system, empty]]) {
      expect(() => planRecovery(about, reports, dead, all)).toThrow(
        'no surviving node has a replica of partition 1 (placed on n3, n4, n5)',
      );
    }
  });

  it('does not trust the voters of a replica that missed a move', () => {
    const all = [{ partition: 1, replicas: dead }];
    const outdated = { ...report('n1', 1, [3, 9]), voters: ['n1', 'n2', 'n3'] };
    const plan = planRecovery(about, [outdated], dead, all);
    expect(partitionsFromOutdatedReplicas(plan, all)).toEqual([1]);
  });

  it('never chooses a log that has lost data', () => {
    const damaged = { ...report('n2', 0, [9, 9]), state: 'corrupt' };
    const plan = planRecovery(about, [report('n1', 0, [3, 9]), damaged], dead);
    expect(plan.partitions[0]?.node).toBe('n1');
    expect(() => planRecovery(about, [damaged], dead)).toThrow(
      /no surviving node has an intact log/,
    );
  });

  it('is rejected if a majority survives or a node listed as dead responds', () => {
    const reports = [report('n1', 0, [3, 9]), report('n2', 0, [3, 9]), report('n3', 0, [3, 9])];
    expect(() => planRecovery(about, reports, ['n4', 'n5'])).toThrow(NoRecovery);
    expect(() => planRecovery(about, reports, dead)).toThrow(
      'n3 is listed as dead but still responds',
    );
  });
});
