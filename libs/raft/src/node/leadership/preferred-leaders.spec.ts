import { describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type NodeName } from '@metad/foundation';
import fc from 'fast-check';
import { PlacedLeaderPlanner } from './placed-leader-planner.js';
import { choosePreferredLeaders, type LeaderPlacement } from './preferred-leaders.js';

const nodes = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'].map(asNodeName);
const [n1, n2, n3] = nodes as [NodeName, NodeName, NodeName];

const placementOf = (voters: NodeName[][], zones: string[] = []): LeaderPlacement => ({
  voters: new Map(voters.map((list, at) => [asPartitionId(at + 1), list])),
  zones: new Map(nodes.map((node, at) => [node, zones[at] ?? ''])),
});

const anyPlacement = fc
  .tuple(
    fc.array(fc.subarray(nodes, { minLength: 1, maxLength: 3 }), { maxLength: 7, size: 'max' }),
    fc.array(fc.constantFrom('a', 'b', 'c'), { minLength: 6, maxLength: 6 }),
  )
  .map(([voters, zones]) => placementOf(voters, zones));

/** Returns a number that is lower for better spread leaders. Zones weigh more than nodes. */
function imbalance(leaders: NodeName[], { zones }: LeaderPlacement) {
  const squares = (keys: unknown[]) =>
    keys.flatMap((key) => keys.filter((other) => other === key)).length;
  return 1_000 * squares(leaders.map((node) => zones.get(node))) + squares(leaders);
}

function lowestImbalance(placement: LeaderPlacement, available: NodeName[]) {
  let choices: NodeName[][] = [[]];
  for (const voters of placement.voters.values()) {
    const candidates = voters.filter((node) => available.includes(node));
    if (candidates.length === 0) continue;
    choices = choices.flatMap((choice) => candidates.map((node) => [...choice, node]));
  }
  return Math.min(...choices.map((choice) => imbalance(choice, placement)));
}

describe('choosePreferredLeaders', () => {
  it('finds an optimal choice among the available voters', () => {
    const property = (placement: LeaderPlacement, available: NodeName[]) => {
      const leaders = choosePreferredLeaders(placement, new Set(available));
      for (const [partition, leader] of leaders) {
        expect(placement.voters.get(partition)).toContain(leader);
        expect(available).toContain(leader);
      }
      expect(imbalance([...leaders.values()], placement)).toBe(
        lowestImbalance(placement, available),
      );
    };
    fc.assert(fc.property(anyPlacement, fc.subarray(nodes, { minLength: 4 }), property));
  });

  it('changes few other leaders when a node fails', () => {
    const voters = Array.from({ length: 600 }, (_, at) =>
      nodes.filter((_node, index) => (index & 1) === ((at >> (index >> 1)) & 1)),
    );
    const placement = placementOf(voters);
    const before = choosePreferredLeaders(placement, new Set(nodes));
    const after = choosePreferredLeaders(placement, new Set(nodes.slice(1)));
    expect(nodes.map((node) => [...after.values()].filter((one) => one === node).length)).toEqual([
      0, 120, 120, 120, 120, 120,
    ]);
    const moved = [...before].filter(([id, node]) => node !== n1 && after.get(id) !== node);
    expect(moved.length).toBeLessThan(100);
  });
});

describe('PlacedLeaderPlanner', () => {
  function viewOf(self: NodeName, placement: LeaderPlacement, leaders: NodeName[]) {
    const count = (node: NodeName) => leaders.filter((leader) => leader === node).length;
    return {
      placement,
      shares: nodes.map((node) => ({ node, leaders: count(node), load: 0 })),
      led: [...placement.voters]
        .filter(([partition]) => leaders[partition - 1] === self)
        .map(([partition, candidates]) => ({ partition, load: 0, candidates })),
      precedingNodes: [],
      unlistedLeaders: [],
    };
  }

  it('reaches an optimum from any leaders, with at most one transfer per partition', () => {
    const property = (placement: LeaderPlacement, choice: number) => {
      const leaders = [...placement.voters.values()].map((list) => list[choice % list.length]!);
      const wasOptimal = imbalance(leaders, placement) === lowestImbalance(placement, nodes);
      const planners = nodes.map((node) => [node, new PlacedLeaderPlanner(node)] as const);
      const moved: number[] = [];
      for (let step = 0; step < 20; step += 1) {
        const reported = [...leaders];
        for (const [node, planner] of planners) {
          for (const { partition, to } of planner.plan(viewOf(node, placement, reported), 1)) {
            leaders[partition - 1] = to;
            moved.push(partition);
          }
        }
      }
      expect(imbalance(leaders, placement)).toBe(lowestImbalance(placement, nodes));
      expect(moved).toEqual(wasOptimal ? [] : [...new Set(moved)]);
    };
    fc.assert(fc.property(anyPlacement, fc.nat(5), property), { numRuns: 50 });
  });

  it('retries a failing transfer less and less often', () => {
    const placement = placementOf([[n1, n2], [n1], [n3]]);
    const planner = new PlacedLeaderPlanner(n1);
    const view = viewOf(n1, placement, [n1, n1, n3]);
    const steps = Array.from({ length: 800 }, (_, step) => step);
    expect(steps.filter(() => planner.plan(view, 4).length > 0)).toEqual([
      1, 3, 7, 15, 31, 63, 127, 255, 511, 767,
    ]);
  });
});
