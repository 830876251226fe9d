// Bugs that the simulation must find. They are patched in, so production code has no hooks for them.
import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';
import { BatchApplier } from '../../../../../libs/client/src/read-model/batch-applier.js';
import { ClusterInquiries } from '../../../../../libs/client/src/read-model/cluster-inquiries.js';
import { FeedCheckpoints } from '../../../../../libs/client/src/read-model/feed-checkpoints.js';
import { JobDriver } from '../../../../../libs/client/src/read-model/job-driver.js';
import { ModelLog } from '../../../../../libs/client/src/read-model/model-log.js';
import { positionOf } from '../../../../../libs/client/src/read-model/model-state.js';
import { PositionWaits } from '../../../../../libs/client/src/read-model/position-waits.js';
import { TableBuffer } from '../../../../../libs/client/src/read-model/tables/index.js';
import { MemoryPartitions } from '../../../../../libs/client/src/testing/double/memory-partitions.js';
import { patch } from '../../../../fixtures/patch.js';
import { WRITES_STATE } from './faulty-pool.js';
import type { ModelWorld } from './model-world.js';

interface PlantedBug {
  readonly bug: string;
  /** Matches the violation by which the bug must be found. */
  readonly violation: RegExp;
  readonly plant: () => void;
  /** Begins with two instances that follow the log, which has one write of the disk `a`. */
  readonly scenario: (world: ModelWorld) => Promise<unknown>;
}

/** Makes a requested job conclude wherever its scratch tables are. */
const concludeAtOnce = () =>
  patch(JobDriver, 'advance', (driver, advance, state) => {
    const limit = positionOf(state.build);
    if (state.model.job?.cause !== 'request' || limit === null) return advance(state);
    return driver.step(state, (now, manager) => {
      const early = { ...now, build: { ...now.build, limit } };
      return driver[now.model.job.type === 'verify' ? 'verify' : 'applyOrWait'](early, manager);
    });
  });

/** Leaves the jobs to the second instance, and the live tables to the first, which then buffers `a`. */
async function divideWork(world: ModelWorld): Promise<void> {
  const [first, second] = world.instances.map(({ handle }) => handle['running'].runner);
  await world.until('the second instance follows', () => second['live'] !== null);
  first.jobs.advance = () => Promise.resolve(null);
  await second['live'].stop();
  await world.waitFor(0, await world.put('a'));
}

async function rebuildAfterTrim(world: ModelWorld): Promise<void> {
  await world.trim();
  await world.runJob(0, 'rebuild');
}

async function loseAWrite(world: ModelWorld): Promise<void> {
  await world.trim();
  const restore = world.backup();
  await world.waitFor(0, await world.put('a'));
  await restore();
}

export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    bug: 'the differences are applied before the new tables have caught up',
    violation: /invariant 2: the tables went back/,
    plant: concludeAtOnce,
    scenario: (world) => world.runJob(0, 'rebuild'),
  },
  {
    bug: 'another instance keeps its buffer after the differences are applied',
    violation: /invariant 1/,
    plant: () =>
      patch(FeedCheckpoints, 'transaction', async (self, transaction, work) => {
        const row = (await self.store.read())[self.name];
        if (self.buffered !== null && self.buffered.generation !== row.generation)
          self.buffered = row;
        return transaction(work);
      }),
    scenario: async (world) => {
      await divideWork(world);
      await rebuildAfterTrim(world);
      await world.activate(1);
      await world.put('a');
    },
  },
  {
    bug: 'the buffer survives a failed transaction',
    violation: /invariant 1/,
    plant: () =>
      patch(FeedCheckpoints, 'transaction', (self, transaction, work) => {
        const { buffered } = self;
        return transaction(work).catch((error) => {
          self.buffered = buffered;
          throw error;
        });
      }),
    scenario: async (world) => {
      await divideWork(world);
      let failures = 0;
      world.faultOf = (statement) =>
        WRITES_STATE.test(statement) && failures++ === 0 ? 'reject' : null;
      await world.waitFor(0, await world.put('a'));
    },
  },
  {
    bug: 'manager() does not write the buffer first',
    violation: /invariant 1/,
    plant: () =>
      patch(TableBuffer, 'runOutside', (_buffer, _runOutside, _transaction, statement) =>
        statement(),
      ),
    scenario: (world) => world.put('b', 'c', 'd', 'e', 'f', 'g', 'h'),
  },
  {
    bug: 'a rebuild of a trimmed log starts from the present',
    violation: /invariant 4/,
    plant: () =>
      patch(ModelLog, 'watch', (_log, watch, from, signal) =>
        watch(from === 'base' ? 'snapshot' : from, signal),
      ),
    scenario: rebuildAfterTrim,
  },
  {
    bug: 'a rebuild after a restore to an earlier time is applied unasked',
    violation: /invariant 4/,
    plant: () =>
      patch(JobDriver, 'applyOrWait', (_driver, applyOrWait, state, manager) =>
        applyOrWait({ ...state, live: { ...state.live, lastEvents: {} } }, manager),
      ),
    scenario: async (world) => {
      const restore = world.backup();
      await world.waitFor(0, await world.put('a'));
      await restore();
    },
  },
  {
    bug: 'waitFor accepts a position of another incarnation',
    violation: /invariant 3/,
    plant: () =>
      patch(PositionWaits, 'observe', (self, observe, live, waits) => {
        const position = positionOf(live);
        for (const wait of position === null ? [] : self.waits)
          wait.target = { ...wait.target, incarnation: parseLogPosition(position).incarnation };
        observe(live, waits);
      }),
    scenario: async (world) => {
      const restore = world.backup();
      const lost = await world.putNote();
      await restore();
      await world.settle();
      await world.waitFor(1, lost);
    },
  },
  {
    bug: 'a verification compares two different positions',
    violation: /comparison: verify/,
    plant: concludeAtOnce,
    scenario: (world) => world.runJob(0, 'verify'),
  },
  {
    bug: 'a replay shows the present default in a version that is older than the field',
    violation: /invariant 4.*\+1\$2/,
    plant: () =>
      patch(MemoryPartitions, 'changeKinds', (_self, changeKinds, state) => {
        const applied = state.applied.map((kind) => ({ ...kind, defaultHistory: undefined }));
        changeKinds({ generation: state.generation, applied });
      }),
    scenario: async (world) => {
      await world.changeDefault();
      await world.changeDefault();
      await world.runJob(0, 'rebuild');
    },
  },
  {
    bug: 'a skip passes all the rewrites of an entry',
    violation: /invariant 1/,
    plant: () =>
      patch(BatchApplier, 'callOrSkip', async (self, callOrSkip, transaction, messages) => {
        const { skips } = (await self.store.readIn(transaction.manager)).model;
        return callOrSkip(transaction, skips.length > 0 && messages.length > 1 ? [] : messages);
      }),
    scenario: async (world) => {
      // The model rejects the rewrite of `c`.
      await world.put('b', 'c');
      await world.changeKind();
    },
  },
  {
    bug: 'a skip passes only the failing record of a transaction',
    violation: /invariant 1/,
    plant: () =>
      patch(BatchApplier, 'callOrSkip', (_self, callOrSkip, transaction, messages) =>
        callOrSkip(
          transaction,
          messages.map((message) => ({ ...message, commandId: null })),
        ),
      ),
    scenario: (world) => world.transact(['a', 'b'], 'b'),
  },
  {
    bug: 'an entry that swaps unique values is left out',
    violation: /invariant 1/,
    plant: () =>
      patch(BatchApplier, 'call', (_self, call, manager, messages, mode, afterEach) =>
        call(manager, mode === 'replacing' ? [] : messages, mode, afterEach),
      ),
    scenario: (world) => world.swap('a', 'b', (position) => world.waitFor(0, position)),
  },
  {
    bug: 'a model continues one entry too early after a restore',
    violation: /invariant 1/,
    plant: () =>
      patch(JobDriver, 'continueAt', (_driver, continueAt, state, manager, plan) => {
        const { incarnation, indexes } = parseLogPosition(plan.position);
        const earlier = new Map([...indexes].map(([partition, index]) => [partition, index - 1]));
        const position = formatMultiPartitionPosition(incarnation, earlier);
        return continueAt(state, manager, { ...plan, position });
      }),
    scenario: async (world) => {
      await world.trim();
      await world.waitFor(0, await world.put('a'));
      await world.backup()();
    },
  },
  {
    bug: 'a model continues by itself although a restore has lost one of its events',
    violation: /invariant 1/,
    plant: () =>
      patch(ClusterInquiries, 'factsOf', (_self, factsOf, state) => {
        const facts = structuredClone(factsOf(state));
        for (const { lastIndexes } of facts.lineage?.restores ?? []) lastIndexes.fill(Infinity);
        return facts;
      }),
    scenario: loseAWrite,
  },
  {
    bug: 'resume omits writes that follow its gap',
    violation: /invariant 1/,
    plant: () =>
      patch(JobDriver, 'continueAt', async (driver, continueAt, state, manager, plan) =>
        continueAt(state, manager, { ...plan, position: await driver.dependencies.readLogEnd() }),
      ),
    scenario: async (world) => {
      await loseAWrite(world);
      await world.put('b');
      await world.settle({ prefersResume: true });
    },
  },
  {
    bug: 'the buffer survives when the database goes back',
    violation: /invariant 1/,
    plant: () =>
      patch(FeedCheckpoints, 'transaction', async (self, transaction, work) => {
        const row = (await self.store.read())[self.name];
        if (self.buffered?.generation === row.generation) self.buffered = row;
        return transaction(work);
      }),
    scenario: async (world) => {
      await divideWork(world);
      const goBack = await world.saveDatabase();
      await world.waitFor(0, await world.put('a'));
      await goBack();
    },
  },
];
