import { describe, expect, it } from '@jest/globals';
import type { Configuration } from '@metad/settings/configuration.js';
import type { Logger } from '../../common/logger.js';
import type { SystemCommand } from '@metad/state-machine';
import type { ConsensusService } from '../consensus.service.js';
import type { PartitionStateMachines } from '../state/partition-state-machines.js';
import { ClusterBootstrapper } from './cluster-bootstrapper.js';
import type { DiskIdentity } from '@metad/raft';

/**
 * Creates a node that may lead partition 0. `isBorn` is true once partition 0 has been initialized.
 */
function newBirth(isLeader: boolean, partitions = 8, replicas: 'all' | 3 = 'all') {
  const fatal: string[] = [];
  const proposed: SystemCommand[] = [];
  const waiting = new Set<() => void>();
  const state = { isBorn: false };
  const consensus = {
    serves: () => isLeader,
    proposeSystem: async (_stamp: unknown, command: SystemCommand) => {
      proposed.push(command);
      throw new Error('no quorum');
    },
  };
  const clock = {
    now: () => 1_000,
    monotonic: () => 1_000,
    after: (_ms: number, callback: () => void) => {
      waiting.add(callback);
      return () => waiting.delete(callback);
    },
  };
  const birth = new ClusterBootstrapper(
    { cluster: 'metad', partitions, replicas } as Configuration,
    consensus as unknown as ConsensusService,
    {
      program: { fingerprint: { pool: 'rules 1' } },
      system: { state: () => (state.isBorn ? {} : null) },
    } as unknown as PartitionStateMachines,
    { disk: { members: { disks: { n1: 'a', n2: 'b' } } } as unknown as DiskIdentity },
    clock,
    { debug: () => undefined, info: () => undefined } as unknown as Logger,
    { report: ({ message }) => fatal.push(message) } as never,
    { hello: () => ({ node: 'n1', zone: 'x' }), greetAll: async () => [{ node: 'n2' }] } as never,
  );
  /** Runs the next round to completion. Returns false if no round was scheduled. */
  const round = async (): Promise<boolean> => {
    const [next] = waiting;
    if (next === undefined) return false;
    waiting.delete(next);
    next();
    await new Promise((resolve) => setImmediate(resolve));
    return true;
  };
  return { birth, proposed, state, round, fatal };
}

describe('the bootstrap of a cluster', () => {
  it('is proposed by the leader of partition 0 until the partition is initialized', async () => {
    const { birth, proposed, state, round } = newBirth(true);
    birth.start();
    expect([await round(), await round()]).toEqual([true, true]);
    const began = { disks: { n1: 'a', n2: 'b' }, partitions: 8, gathered: { '*': true } };
    const rules = { pool: 'rules 1' };
    const command = expect.objectContaining({
      type: 'InitCluster',
      clusterId: 'metad',
      began,
      rules,
    });
    expect(proposed).toEqual([command, command]);
    state.isBorn = true;
    expect([await round(), await round()]).toEqual([true, false]);
    expect(proposed).toHaveLength(2);
  });

  it.each([
    [false, ['METAD_PARTITIONS: a new cluster can have at most 4096 partitions']],
    [true, []],
  ])('limits the partitions only of a new cluster (exists: %s)', async (exists, errors) => {
    const { birth, proposed, state, round, fatal } = newBirth(true, 4_097);
    state.isBorn = exists;
    birth.start();
    expect([await round(), await round()]).toEqual([true, false]);
    expect([proposed, fatal]).toEqual([[], errors]);
  });

  it('records the replication factor and the zones of the members', async () => {
    const { birth, proposed, round } = newBirth(true, 8, 3);
    birth.start();
    await round();
    const began = {
      disks: { n1: 'a', n2: 'b' },
      partitions: 8,
      gathered: { '*': true },
      replicas: 3,
      zones: { n1: 'x' },
    };
    expect(proposed).toEqual([expect.objectContaining({ began })]);
  });

  it('is not proposed by a follower', async () => {
    const { birth, proposed, round } = newBirth(false);
    birth.start();
    expect([await round(), await round()]).toEqual([true, true]);
    expect(proposed).toEqual([]);
  });
});
