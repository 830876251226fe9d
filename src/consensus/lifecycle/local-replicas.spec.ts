import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { asPartitionId } from '@metad/foundation';
import { LocalReplicas } from './local-replicas.js';
import { PartitionDirectory } from '../state/partition-directory.js';

const names = ['n1', 'n2', 'n3', 'n4'];
const here = ['n1', 'n2', 'n3'];
const elsewhere = ['n2', 'n3', 'n4'];

const settledOn = (nodes: string[]) => ({
  generation: 1,
  settledGeneration: 1,
  settledIndex: 50,
  target: nodes,
  settled: nodes,
  holders: nodes,
});

/** The node n1, whose Raft node is a record of calls and whose partition 0 can be held back. */
function createNode(...stored: number[]) {
  const logs = new Map(stored.map((id) => [id, { lastIndex: 60, lastTerm: 2, state: 'running' }]));
  const calls: string[] = [];
  const timers: (() => void)[] = [];
  const hooks = {
    catchUp: (): void => undefined,
    deletion: (_id: number): Promise<boolean> => Promise.resolve(true),
  };
  const node = {
    self: 'n1',
    status: (id: number) => logs.get(id) ?? null,
    storedPartitions: () => [...logs.keys()],
    openPartition: async (id: number) => {
      calls.push(`open ${id}`);
      logs.set(id, { lastIndex: 0, lastTerm: 0, state: 'joining' });
    },
    deletePartition: async (id: number, settledIndex: number) => {
      calls.push(`delete ${id} at ${settledIndex}`);
      return (await hooks.deletion(id)) && logs.delete(id);
    },
  };
  const directory = new PartitionDirectory();
  const replicas = new LocalReplicas(
    { node, disk: { own: 'n1' } } as never,
    { linearize: async () => hooks.catchUp() } as never,
    directory,
    { mayDecide: true },
    { report: (error) => void calls.push(`fatal ${error.message}`) },
    { after: (_ms: number, run: () => void) => timers.push(run) } as never,
    { info: () => undefined, warn: () => undefined } as never,
  );
  directory.onChange(() => replicas.reconcile());
  const place = (...partitions: object[]) =>
    directory.update({
      began: { disks: Object.fromEntries(names.map((name) => [name, name])), partitions: 2 },
      members: names.map((name) => ({ node: name, disk: name })),
      ...(partitions.length > 0 && { placement: { factor: 3, partitions } }),
    } as never);
  const passTime = async () => {
    await nextTurn();
    for (const run of timers.splice(0)) run();
    await nextTurn();
  };
  return { replicas, logs, calls, hooks, place, passTime };
}

describe('the replicas of a node', () => {
  it('are neither created nor deleted for a placement that the node is only replaying', async () => {
    const { calls, hooks, place, passTime } = createNode(1);
    hooks.catchUp = () => {
      throw new MetadError('NO_LEADER', 'partition 0 has no leader');
    };
    place();
    await passTime();
    place(settledOn(elsewhere), settledOn(here));
    await passTime();
    hooks.catchUp = () => place(settledOn(here), settledOn(elsewhere));
    await passTime();
    expect(calls).toEqual([]);
  });

  it('stay until the move has settled, but no longer affect readiness', async () => {
    const { replicas, calls, place, passTime } = createNode(1);
    const moving = (from: string[], target: string[]) => ({
      ...settledOn(from),
      generation: 2,
      target,
      holders: names,
    });
    const required = () => [1, 2].filter((id) => replicas.isRequired(asPartitionId(id)));
    place(settledOn(here), settledOn(elsewhere));
    expect(required()).toEqual([1]);
    place(moving(here, elsewhere), moving(elsewhere, here));
    await passTime();
    expect([calls, required()]).toEqual([['open 2'], []]);
    place(settledOn(elsewhere), settledOn(here));
    await passTime();
    expect(calls).toEqual(['open 2', 'delete 1 at 60']);
  });

  it('are not deleted for entries that arrived while partition 0 was being read', async () => {
    const { logs, calls, hooks, place, passTime } = createNode(1);
    hooks.catchUp = () => void logs.set(1, { lastIndex: 61, lastTerm: 3, state: 'running' });
    place(settledOn(elsewhere), settledOn(elsewhere));
    await passTime();
    expect(calls).toEqual(['delete 1 at 50']);
  });

  it('are opened while a deletion fails, and the deletion is repeated', async () => {
    const { logs, calls, hooks, place, passTime } = createNode(1);
    hooks.deletion = () => Promise.reject(new Error('the disk is busy'));
    place(settledOn(elsewhere), settledOn(here));
    await nextTurn();
    expect(calls).toEqual(['delete 1 at 60', 'open 2']);
    hooks.deletion = () => Promise.resolve(true);
    await passTime();
    expect([...logs.keys()]).toEqual([2]);
  });

  it('return only after their deletion has ended', async () => {
    const { calls, hooks, place, passTime } = createNode(1);
    let finish = (_isDeleted: boolean): void => undefined;
    hooks.deletion = () => new Promise((resolve) => (finish = resolve));
    place(settledOn(elsewhere), settledOn(elsewhere));
    await passTime();
    place(settledOn(here), settledOn(elsewhere));
    await passTime();
    expect(calls).toEqual(['delete 1 at 60']);
    finish(true);
    await passTime();
    expect(calls).toEqual(['delete 1 at 60', 'open 1']);
  });
});
