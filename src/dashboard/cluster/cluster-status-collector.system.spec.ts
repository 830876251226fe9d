import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import type { NodeReport } from '@metad/contract/node-report';
import { asNodeName } from '@metad/foundation';
import { sampleCommandSummary, sampleNodeReport } from '@metad/diagnosis/testing/sample-report.js';
import type { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import type { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { ClusterStatusCollector } from './cluster-status-collector.js';
import { computeClusterStatusDelta, serializePartitionsAndCommands } from './snapshot-delta.js';

function watched(
  answers: Record<string, () => NodeReport | Promise<NodeReport>>,
  silenceMs = null,
) {
  let now = 1_000;
  const own = () =>
    sampleNodeReport('n1', { facts: { ...sampleNodeReport('n1').facts, applied: now * 3 } });
  const ask = async (node: string) => (answers[node] as () => Promise<NodeReport>)();
  const watch = new ClusterStatusCollector(
    { node: asNodeName('n1'), cluster: 'c', members: [asNodeName('n2'), asNodeName('n1')] },
    { report: own },
    { ask: ask as PeerAdminClient['ask'] },
    { system: { state: () => null } } as unknown as PartitionStateMachines,
    { joiningNodes: () => [] },
    { silenceMsOf: () => silenceMs },
    { now: () => now, monotonic: () => now, after: () => () => undefined },
  );
  return { watch, pass: (ms: number) => (now += ms) };
}

const absent = () => {
  throw new MetadError('NO_LEADER', 'nobody', { nobody: true });
};
const silent = () => {
  throw new MetadError('NO_LEADER', 'no answer', { nobody: false });
};

describe('the cluster as one node sees it', () => {
  it('tracks how long a node has been down', async () => {
    let answer: () => NodeReport = () => sampleNodeReport('n2');
    const { watch, pass } = watched({ n2: () => answer() });
    await watch.look();
    pass(1_000);
    answer = silent;
    await watch.look();
    pass(1_000);
    answer = absent;
    const { nodes } = await watch.look();
    expect(nodes.map(({ node, state, down }) => [node, state, down])).toEqual([
      ['n1', 'up', null],
      ['n2', 'absent', { since: 2_000, orEarlier: false }],
    ]);
  });

  it.each([
    [700, { since: 300, orEarlier: false }],
    [null, { since: 1_000, orEarlier: true }],
  ])('dates an earlier outage by a link that is silent for %j ms', async (silenceMs, down) => {
    const { watch, pass } = watched({ n2: absent }, silenceMs);
    await watch.look();
    pass(1_000);
    expect((await watch.look()).nodes[1]?.down).toEqual(down);
  });

  it('distinguishes a node that times out or sends an invalid report from an absent one', async () => {
    const { watch } = watched({ n2: silent });
    expect((await watch.look()).nodes[1]?.state).toBe('silent');
    const nonsense = watched({ n2: () => Promise.reject(new SyntaxError('not JSON')) });
    expect((await nonsense.watch.look()).nodes[1]?.state).toBe('silent');
  });

  it('measures rates between two polls', async () => {
    const { watch, pass } = watched({ n2: absent });
    expect((await watch.look()).nodes[0]?.appliedRate).toBeNull();
    pass(1_000);
    expect((await watch.look()).nodes[0]?.appliedRate).toBe(3_000);
  });

  it('lists a command once, with the error message of the node that rejected it', async () => {
    const refused = { outcome: 'refused', code: 'VERSION_CONFLICT' } as const;
    const told = [
      sampleCommandSummary('1/7', { ...refused, message: 'it is 8' }),
      sampleCommandSummary('1/6'),
    ];
    const { watch } = watched({ n2: () => sampleNodeReport('n2', { commands: told }) });
    const { commands } = await watch.look();
    expect(commands.map(({ key, message }) => [key, message])).toEqual([
      ['1/7', 'it is 8'],
      ['1/6', null],
    ]);
  });
});

describe('a delta', () => {
  it('omits unchanged data, and includes an error message that arrives later', async () => {
    const { watch } = watched({ n2: absent });
    const snapshot = await watch.look();
    const view = (partition: number, commit: number) => ({
      partition,
      commit,
      leader: 'n1',
      term: 1,
      voters: [],
      learners: [],
      replicas: [],
      problems: [],
    });
    const first = [
      sampleCommandSummary('1/1', { outcome: 'refused', code: 'X' }),
      sampleCommandSummary('1/2'),
    ];
    const before = { ...snapshot, partitions: [view(1, 5), view(2, 5)], commands: first };
    const second = [
      sampleCommandSummary('1/1', { outcome: 'refused', code: 'X', message: 'why' }),
      first[1]!,
    ];
    const now = { ...snapshot, partitions: [view(1, 6)], commands: second };
    const delta = computeClusterStatusDelta(
      now,
      serializePartitionsAndCommands(now),
      serializePartitionsAndCommands(before),
    );
    expect(delta.partitions.map(({ partition }) => partition)).toEqual([1]);
    expect(delta.removedPartitions).toEqual([2]);
    expect(delta.commands.map(({ key }) => key)).toEqual(['1/1']);
  });
});
