import { describe, expect, it } from '@jest/globals';
import type { MetadError } from '@metad/contract';
import type { ValidatedQueryRequest } from '@metad/contract/requests';
import { asLogIndex, asPartitionId, type Clock } from '@metad/foundation';
import type { ConsensusService } from '../consensus/consensus.service.js';
import type { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { ReadConsistencyEnforcer } from './read-consistency-enforcer.js';
import { LocalReadBarrier } from './local/local-read-barrier.js';
import type { ProjectionTables } from './query-ports.js';
import { noBufferedChanges, noRemoteReplicas } from './testing/create-query-service.js';

const one = asPartitionId(1);

/**
 * Creates a node whose leader replies in 0.4 ms or never, and whose tables hold some of its ten
 * entries.
 */
function freshness(given: { leader?: boolean; absorbed?: number; behindMs?: number } = {}) {
  const { leader = true, absorbed = 10, behindMs = 0 } = given;
  let now = 1_000;
  const consensus = {
    linearize: async () => {
      now += 0.4;
      if (!leader) throw new Error('no leader');
    },
    node: { appliedIndex: () => asLogIndex(10), status: () => null },
  };
  const directory = {
    map: () => ({ partitions: () => [one] }),
    cluster: () => ({ incarnation: 'abc' }),
  };
  const barrier = new LocalReadBarrier(
    consensus as unknown as ConsensusService,
    directory as unknown as PartitionDirectory,
    { monotonic: () => now } as Clock,
    { lagMs: () => 0 } as never,
    {} as never,
  );
  const fresh = new ReadConsistencyEnforcer(barrier, noRemoteReplicas, noBufferedChanges, 100);
  const tables = { lagMs: () => behindMs } as Partial<ProjectionTables> as ProjectionTables;
  return {
    fresh,
    /** Reads as a table query does: the checkpoint that comes with the rows decides the result. */
    read: async (request: ValidatedQueryRequest): Promise<void> => {
      const demand = await fresh.waitForTables(tables, 'tenant', request, [one]);
      fresh.checkResult(tables, demand, new Map([[one, asLogIndex(absorbed)]]));
    },
    pass: (ms: number) => void (now += ms),
  };
}

const within = (maxLagMs: number) =>
  ({ consistency: 'bounded', maxLagMs }) as ValidatedQueryRequest;
const messageOf = (asked: Promise<void>) =>
  asked.then(
    () => 'answered',
    (error: MetadError) => `${error.code}: ${error.message}`,
  );

describe('a bounded query that allows no lag', () => {
  it('is answered once the leader has confirmed the state of this node', async () => {
    const { fresh, read } = freshness();
    expect(await messageOf(fresh.waitForMemory(one, within(0), () => []))).toBe('answered');
    expect(await messageOf(read(within(0)))).toBe('answered');
  });

  it('asks the leader again for every query', async () => {
    const { fresh, pass } = freshness();
    for (let asked = 0; asked < 3; asked += 1) {
      expect(await messageOf(fresh.waitForMemory(one, within(0), () => []))).toBe('answered');
      pass(50);
    }
  });

  it.each([
    ['tables lack an entry', { absorbed: 9, behindMs: 0.3 }, 'this node may be 1 ms behind'],
    ['tables have just lost touch', { absorbed: 9, behindMs: 0 }, 'this node may be 1 ms behind'],
    ['no leader answers', { leader: false }, 'this node may be cut off from a leader'],
  ])('is rejected with a consistent message if %s', async (_why, given, words) => {
    const { read } = freshness(given);
    expect(await messageOf(read(within(0)))).toBe(
      `POSITION_NOT_REACHED: ${words}, so its data could be older than maxLagMs (0) allows`,
    );
  });
});

describe('a bounded query', () => {
  it('reuses a confirmation that is younger than its bound', async () => {
    const { fresh, read, pass } = freshness();
    await fresh.waitForMemory(one, within(0), () => []);
    pass(40);
    expect(await messageOf(fresh.waitForMemory(one, within(50), () => []))).toBe('answered');
    expect(await messageOf(read(within(50)))).toBe('answered');
  });

  it('includes the lag of the tables behind the node', async () => {
    const { read } = freshness({ absorbed: 9, behindMs: 70 });
    expect(await messageOf(read(within(100)))).toBe('answered');
    expect(await messageOf(read(within(50)))).toContain('70 ms behind');
  });
});

describe('a list query on a partition that another node holds', () => {
  /** Lists a partition whose replica has applied ten entries, from tables that hold `absorbed`. */
  async function lagOf(request: object, absorbed: number, boundMs = 0): Promise<number> {
    const barrier = { incarnation: () => 'abc', listIndex: async () => 10 };
    const head = { index: asLogIndex(10), lagMs: 7, tablesLagMs: () => 300 };
    const fresh = new ReadConsistencyEnforcer(
      barrier as never,
      {
        isRemote: () => true,
        estimate: async () => new Map([[one, head]]),
        bound: async () => ({ index: head.index, lagMs: boundMs }),
      },
      noBufferedChanges,
      100,
    );
    const tables = {
      lagMs: () => 0,
      writtenIndex: () => 0,
      awaitAbsorbed: async () => undefined,
    } as never;
    const demand = await fresh.waitForTables(tables, 'tenant', request as never, [one]);
    return fresh.checkResult(tables, demand, new Map([[one, asLogIndex(absorbed)]])).lagMs;
  }

  it("reports the replica's lag, and adds that of the tables if they are behind", async () => {
    expect(await lagOf({ consistency: 'any' }, 10)).toBe(7);
    expect(await lagOf({ consistency: 'any' }, 9)).toBe(307);
  });

  it('reports the age of the read index that a bounded query relies on', async () => {
    expect(await lagOf(within(50), 10, 40)).toBe(40);
  });

  it.each([
    ['the tables lack a confirmed entry', { consistency: 'linearizable' }, 9, 0],
    ['the tables lack an entry that is older than the bound', within(50), 9, 0],
    ['no leader has confirmed an index within the bound', within(50), 10, Infinity],
  ])('is rejected if %s', async (_why, request, absorbed, boundMs) => {
    await expect(lagOf(request, absorbed, boundMs)).rejects.toMatchObject({
      code: 'POSITION_NOT_REACHED',
    });
  });
});
