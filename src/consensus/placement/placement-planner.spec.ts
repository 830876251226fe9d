import { describe, expect, it } from '@jest/globals';
import { diskIdsOfMembers, type SystemCommand } from '@metad/state-machine';
import {
  copiesPerNodeMax,
  copyCountedMs,
  PlacementPlanner,
  unreachableAfterMs,
} from './placement-planner.js';
import { PlacedCluster } from './testing/placed-cluster.js';

/** Returns a leader of partition 0 whose moves never settle by themselves. */
function leaderOf(cluster: PlacedCluster) {
  const seen = { down: [] as string[], greetings: 0, entries: 0, now: 0 };
  const answers = () =>
    Object.entries(diskIdsOfMembers(cluster.state))
      .filter(([node]) => !seen.down.includes(node))
      .map(([node, identity]) => ({ node, identity }));
  const proposeSystem = async (_stamp: unknown, command: SystemCommand) => {
    seen.entries += 1;
    cluster.apply(command);
  };
  const greetAll = async () => ((seen.greetings += 1), answers());
  const planner = new PlacementPlanner(
    { termOf: () => 1, proposeSystem } as never,
    { system: { state: () => cluster.state } } as never,
    { hello: () => answers()[0], greetAll } as never,
    { now: () => seen.now, monotonic: () => seen.now } as never,
    { info: () => undefined } as never,
  );
  const run = async (ms: number) => {
    for (const end = seen.now + ms; seen.now < end; seen.now += 1_000) {
      await planner.advance(cluster.state);
    }
  };
  const copiesTo = (node: string) =>
    cluster.state.placement!.partitions.filter(
      ({ target, settled }) => target.includes(node) && !settled.includes(node),
    ).length;
  return { seen, run, copiesTo };
}

const nodes = (count: number) => Array<undefined>(count).fill(undefined);

describe('the leader of partition 0', () => {
  it.each([undefined, 3 as const])(
    'sends nothing in a settled cluster (factor %s)',
    async (factor) => {
      const { seen, run } = leaderOf(new PlacedCluster(nodes(6), 8, factor));
      await run(60_000);
      expect([seen.greetings, seen.entries]).toEqual([0, 0]);
    },
  );

  it('limits the copies to a node, but does not let stuck copies use up the limit', async () => {
    const cluster = new PlacedCluster(nodes(3), 32, 3);
    const { run, copiesTo } = leaderOf(cluster);
    cluster.add('n4');
    await run(5_000);
    expect(copiesTo('n4')).toBe(copiesPerNodeMax);
    await run(copyCountedMs);
    expect(copiesTo('n4')).toBe(2 * copiesPerNodeMax);
  });

  it('redirects the moves to a node that stays unreachable', async () => {
    const cluster = new PlacedCluster(nodes(6), 8, 3);
    const { seen, run, copiesTo } = leaderOf(cluster);
    cluster.apply({ type: 'DismissMember', node: 'n1', returns: false });
    await run(1_000);
    const destination = ['n2', 'n3', 'n4', 'n5', 'n6'].find((node) => copiesTo(node) > 0)!;
    seen.down = [destination];
    cluster.apply({ type: 'SetRules', node: 'n1', rules: {}, zone: 'z' });
    await run(unreachableAfterMs + 5_000);
    const { partitions } = cluster.state.placement!;
    expect(copiesTo(destination)).toBe(0);
    expect(partitions.filter(({ target }) => target.includes('n1') || target.length < 3)).toEqual(
      [],
    );
  });
});
