import { describe, expect, it } from '@jest/globals';
import { findJobProblems } from '@metad/diagnosis/health/stuck-work.js';
import { findHealthProblems } from './check.js';

describe('metactl check health', () => {
  it('reports each stuck job and blocked erasure once', () => {
    const job = { jobId: 'a', projection: 'lock', node: 'n3', state: 'running' } as const;
    const items = [job, { ...job, node: 'n1' }, { ...job, jobId: 'b', state: 'done' }] as const;
    const list = { items, erasureBlockers: ['job c is paused'] };
    expect(findJobProblems([list, list, {}], ['n1', 'n2'])).toEqual([
      'job a of lock is stuck: start n3 or cancel the job',
      'an erasure is blocked: job c is paused',
    ]);
  });

  it('says that the nodes which answered are no majority', () => {
    const nodes = [{ node: 'n1' }, { node: 'n2' }, { node: 'n3' }];
    expect(findHealthProblems({ nodes, away: ['n2', 'n3'], partitions: [] })).toEqual([
      'only 1 of 3 nodes answered, which is not a majority',
      'n2 is not reachable',
      'n3 is not reachable',
    ]);
  });

  it('reports nodes that are unreachable or still starting', () => {
    const nodes = [
      { node: 'n1', state: 'up' },
      { node: 'n2', state: 'drained' },
      { node: 'n3', state: 'starting' },
      { node: 'n4', state: 'not reachable' },
    ];
    expect(findHealthProblems({ nodes, away: ['n4'], partitions: [] })).toEqual([
      'n4 is not reachable',
      'n3 is still starting',
    ]);
  });
});
