import { describe, expect, it } from '@jest/globals';
import { findHealthProblems } from './check.js';

describe('metactl check health', () => {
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
