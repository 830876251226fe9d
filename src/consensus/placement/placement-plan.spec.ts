import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { activeMemberNames } from '@metad/state-machine';
import { nextMove, planPlacement, without } from './placement-plan.js';
import { PlacedCluster } from './testing/placed-cluster.js';

const unzoned = (nodes: number) => Array<undefined>(nodes).fill(undefined);
const spreadOf = (counts: readonly number[]) => Math.max(...counts) - Math.min(...counts);

/** Expects that no partition could use its zones more evenly. */
function expectZonesFirst(cluster: PlacedCluster): void {
  const { state } = cluster;
  const zoneOf = (name: string) => state.members.find(({ node }) => node === name)?.zone;
  for (const [at, nodes] of cluster.settled().entries()) {
    const inZone = (node: string) => nodes.filter((one) => zoneOf(one) === zoneOf(node)).length;
    const most = Math.max(0, ...without(nodes, state.pinned?.[at + 1] ?? []).map(inZone));
    const fewest = Math.min(...without(activeMemberNames(state), nodes).map(inZone));
    expect(most - fewest).toBeLessThanOrEqual(1);
  }
}

describe('the plan of a placement', () => {
  it.each([
    ['without zones', unzoned(6)],
    ['in three zones', ['a', 'b', 'c', 'a', 'b', 'c']],
    ['in two zones', ['a', 'a', 'a', 'b', 'b', 'b']],
  ])('gives each of six nodes four of eight partitions %s', (_name, zones) => {
    const [created, changed] = [new PlacedCluster(zones, 8, 3), new PlacedCluster(zones, 8)];
    changed.apply({ type: 'SetReplicationFactor', factor: 3 });
    for (const cluster of [created, changed]) {
      expect(cluster.converge()).toBe(0);
      expect(cluster.loads()).toEqual([4, 4, 4, 4, 4, 4]);
      expectZonesFirst(cluster);
    }
  });

  it('copies only the share of an added node, and only the replicas of a removed one', () => {
    const cluster = new PlacedCluster(unzoned(5), 8, 3);
    cluster.add('n6');
    expect(cluster.converge()).toBe(4);
    cluster.apply({ type: 'DismissMember', node: 'n2', returns: false });
    expect(cluster.converge()).toBe(4);
    expect(cluster.loads().sort()).toEqual([4, 5, 5, 5, 5]);
  });

  it('gives a replaced node the same partitions back and copies nothing else', () => {
    const cluster = new PlacedCluster(['a', 'b', 'c', 'a', 'b', 'c'], 8, 3);
    const before = cluster.settled();
    cluster.apply({ type: 'DismissMember', node: 'n2', returns: true });
    expect(cluster.converge()).toBe(0);
    expect(cluster.settled()).toEqual(before.map((nodes) => without(nodes, ['n2'])));
    cluster.add('n2', 'b');
    expect(cluster.converge()).toBe(4);
    expect(cluster.settled()).toEqual(before);
  });

  it('gives up the reserved replicas of a replaced node that is removed instead', () => {
    const cluster = new PlacedCluster(unzoned(4), 4, 3);
    cluster.apply({ type: 'DismissMember', node: 'n2', returns: true });
    cluster.converge();
    cluster.apply({ type: 'DismissMember', node: 'n2', returns: false });
    cluster.converge();
    expect(cluster.loads()).toEqual([4, 4, 4]);
  });

  it('keeps the old replica if the destination of its move is replaced', () => {
    const cluster = new PlacedCluster(unzoned(3), 4, 3);
    cluster.add('n4');
    cluster.startMoves();
    cluster.apply({ type: 'DismissMember', node: 'n4', returns: true });
    expect(cluster.converge()).toBe(0);
    expect(cluster.loads()).toEqual([4, 4, 4]);
  });

  it('neither takes from an unreachable node nor gives to it while there is a choice', () => {
    const cluster = new PlacedCluster(unzoned(6), 8, 3);
    cluster.apply({ type: 'DismissMember', node: 'n1', returns: false });
    const on = (plan: readonly (readonly string[])[]) => plan.map((nodes) => nodes.includes('n2'));
    expect(on(planPlacement(cluster.state, ['n2']))).toEqual(on(cluster.settled()));
    const small = new PlacedCluster(unzoned(4), 4, 3);
    small.apply({ type: 'DismissMember', node: 'n1', returns: false });
    expect(on(planPlacement(small.state, ['n2']))).toEqual([true, true, true, true]);
  });

  it('ends without a placement when the factor returns to all', () => {
    const cluster = new PlacedCluster(unzoned(6), 8);
    const before = cluster.state;
    for (const factor of [3, 5, 'all'] as const) {
      cluster.apply({ type: 'SetReplicationFactor', factor });
      cluster.converge();
    }
    expect(cluster.state).toEqual({ ...before, placementGeneration: expect.any(Number) });
  });

  it('converges after any changes, also in the middle of moves', () => {
    const zone = fc.constantFrom('a', 'b', 'c', 'd');
    const action = fc.record({
      type: fc.constantFrom('add', 'remove', 'replace', 'factor', 'pin', 'start', 'settle'),
      pick: fc.nat(100),
      zone,
    });
    const scenario = fc.record({
      zones: fc.array(zone, { minLength: 1, maxLength: 8 }),
      hasZones: fc.boolean(),
      partitions: fc.integer({ min: 1, max: 12 }),
      factor: fc.constantFrom(undefined, 3 as const, 5 as const),
      actions: fc.array(action, { maxLength: 16, size: 'max' }),
    });
    const property = fc.property(scenario, ({ zones, hasZones, partitions, factor, actions }) => {
      const cluster = new PlacedCluster(
        hasZones ? zones : unzoned(zones.length),
        partitions,
        factor,
      );
      for (const [at, { type, pick, zone: chosen }] of actions.entries()) {
        const active = activeMemberNames(cluster.state);
        const node = active[pick % active.length]!;
        const partition = 1 + (pick % partitions);
        if (type === 'add') cluster.add(`m${at}`, hasZones ? chosen : undefined);
        else if (type === 'start') cluster.startMoves();
        else if (type === 'settle') cluster.settleMoves((one) => (one + pick) % 3 > 0);
        else if (type === 'pin') cluster.apply({ type: 'PinVoters', partition, voters: [node] });
        else if (type === 'factor') {
          cluster.apply({
            type: 'SetReplicationFactor',
            factor: ([3, 5, 'all'] as const)[pick % 3]!,
          });
        } else cluster.apply({ type: 'DismissMember', node, returns: type === 'replace' });
      }
      cluster.converge();
      for (const { node, disk, zone: known } of cluster.state.members) {
        if (disk === null) cluster.add(node, known ?? (hasZones ? 'a' : undefined));
      }
      cluster.converge();

      const { members, placement, pinned = {} } = cluster.state;
      expect(members.filter(({ leaving }) => leaving)).toEqual([]);
      if (placement === undefined) return;
      for (const [at, nodes] of cluster.settled().entries()) {
        expect(nodes).toHaveLength(Math.min(placement.factor as number, members.length));
        expect(without(pinned[at + 1] ?? [], nodes)).toEqual([]);
        expect(nextMove(cluster.state, at + 1, nodes)).toBeNull();
      }
      expectZonesFirst(cluster);
      if (Object.keys(pinned).length > 0) return;
      for (const name of new Set(members.map((member) => member.zone))) {
        const loads = cluster.loads().filter((_load, at) => members[at]?.zone === name);
        expect(spreadOf(loads)).toBeLessThanOrEqual(1);
      }
    });
    fc.assert(property, { numRuns: Number(process.env['METAD_PROPERTY_RUNS'] ?? 100) });
  });
});
