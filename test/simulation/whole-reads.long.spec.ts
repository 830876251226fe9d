import { afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { delay } from '@metad/foundation';
import { CutPlanner } from '../../libs/projection/src/cut/cut-planner.js';
import { CutRepair } from '../../libs/projection/src/cut/cut-repair.js';
import { HoldRequester } from '../../libs/projection/src/cut/hold-requester.js';
import { DecisionHold } from '../../libs/state-machine/src/transactions/driver/decision-hold.js';
import { PartLeader } from '../../libs/state-machine/src/transactions/driver/part-leader.js';
import { TransactionParticipant } from '../../libs/state-machine/src/transactions/transaction-participant.js';
import { isWhole, rowsOf } from './transactions/checkpoint-database.js';
import { KINDS, REFERENCE_KINDS } from './transactions/model.js';
import { patch } from '../fixtures/patch.js';
import { runSchedule } from './transactions/run-schedule.js';
import { SimulatedCluster } from './transactions/simulated-cluster.js';
import { SimulatedTables } from './transactions/simulated-tables.js';
import { check, ignoreFault, World } from './transactions/world.js';

// METAD_SCHEDULES sets the number of schedules. A failure names its seed.
const schedules = Number(process.env['METAD_SCHEDULES'] ?? 4);
const GAVE_UP = 'the tables may show parts of transactions';

beforeAll(loadKeyHashFunction);
afterEach(() => void jest.restoreAllMocks());

/** Starts a cluster that has no faults, and its tables. */
async function startCluster() {
  const world = new World(1);
  world.isActive = false;
  const cluster = new SimulatedCluster(world);
  const run = async (task: Promise<unknown>) => {
    let isDone = false;
    world.spawn(task.finally(() => (isDone = true)));
    while (!isDone) await world.advance(20);
  };
  for (const written of [...KINDS.slice(2), ...REFERENCE_KINDS.slice(0, 2)])
    await run(cluster.changeKind({ type: 'ApplyKind', written }));
  const tables = new SimulatedTables(world, cluster);
  let sent = 0;
  const send = async (...steps: [command: string, data: object][]) => {
    const commandId = `00000000-0000-4000-8000-${String(++sent).padStart(12, '0')}`;
    const commands = steps.map(([command, data]) => ({
      command,
      data: { ...data, tag: commandId },
    }));
    const { outcome } = await cluster.send('Transaction', { commandId, data: { commands } });
    check(outcome.accepted, 'a transaction was rejected', outcome);
  };
  /** Returns a name whose record belongs to the given partition. */
  const nameIn = (partition: number, kind: string, prefix = 'k') =>
    Array.from({ length: 100 }, (_, at) => `${prefix}-${at}`).find(
      (name) => cluster.partitionOfRecord(kind, name).id === partition,
    )!;
  const writeNotes = (first: number, second: number, prefix?: string) =>
    send(
      ['PutNote', { name: nameIn(first, 'note', prefix), size: 1 }],
      ['PutNote', { name: nameIn(second, 'note', prefix), size: 1 }],
    );
  return { world, cluster, tables, run, send, nameIn, writeNotes };
}

type Cluster = Awaited<ReturnType<typeof startCluster>>;

/** Each of these changes partition 1 and then, in a way that depends on that, partition 2. */
const CHANGES = {
  transaction: { change: ({ writeNotes }: Cluster) => writeNotes(1, 2) },
  'unique value': {
    prepare: ({ send, nameIn }: Cluster) =>
      send(['PutAccount', { name: nameIn(1, 'account'), email: 'a@example.org' }]),
    change: async ({ send, nameIn }: Cluster) => {
      await send(['PutAccount', { name: nameIn(1, 'account') }]);
      await send(['PutAccount', { name: nameIn(2, 'account'), email: 'a@example.org' }]);
    },
  },
  reference: {
    change: async ({ send, nameIn }: Cluster) => {
      const plan = nameIn(1, 'plan');
      await send(['PutPlan', { name: plan }]);
      await send(['PutOrder', { name: nameIn(2, 'order'), plan }]);
    },
  },
};

/** Hides a partition from the writers during a change. Returns whether the tables stayed whole. */
async function runWithLag(name: keyof typeof CHANGES, hidden: number, ms: number) {
  const cluster = await startCluster();
  const { world, tables, run } = cluster;
  const steps = CHANGES[name];
  if ('prepare' in steps) await run(steps.prepare(cluster));
  await world.advance(500);
  tables.hiddenPartition = hidden;
  await run(steps.change(cluster));
  await world.advance(ms);
  tables.hiddenPartition = null;
  await tables.checkAtRest();
  return tables.database.states.every(isWhole);
}

/** A commit is logged long after its decision, so the writer gives up while its part is open. */
async function runWithLateCommit() {
  const { world, tables, run, writeNotes } = await startCluster();
  patch(PartLeader, 'resolve', async (_, resolve, partition, payload) => {
    if (payload.others === undefined) await delay(world.clock, 7_000);
    return resolve(partition, payload);
  });
  await run(writeNotes(1, 2).catch(ignoreFault));
  await world.advance(8_000);
  await tables.checkAtRest();
  return tables.database.states.every(isWhole);
}

/** Commits are slow, so some transaction is always between its decision and its last commit. */
async function runOverlapping() {
  const { world, tables, writeNotes } = await startCluster();
  patch(PartLeader, 'resolve', async (_, resolve, partition, payload) => {
    if (payload.others === undefined) await world.pause(200);
    return resolve(partition, payload);
  });
  const load = { isOn: true, done: 0 };
  const call = async (caller: number) => {
    for (; load.isOn; load.done += 1) await writeNotes(1 + (caller % 2), 3, `c${caller}`);
  };
  for (let caller = 0; caller < 48; caller += 1) world.spawn(call(caller));
  const progress = () => [load.done, ...tables.database.rows.map(({ index }) => index)];
  await world.advance(1_000);
  const before = progress();
  await world.advance(2_000);
  const [done, ...indexes] = progress().map((value, at) => value - before[at]!);
  check(tables.database.states.every(isWhole), 'the tables were not always whole', null);
  check(done! > 400, 'the transactions were starved', done);
  check(Math.min(...indexes) > 0, 'the tables stand still', indexes);
  load.isOn = false;
  await world.advance(1_000);
  await tables.checkAtRest();
  return world.counts;
}

describe('the tables in the simulation of transactions', () => {
  it.each([false, true])(
    `are whole whenever they say so, in ${schedules} schedules (references: %s)`,
    async (hasReferences) => {
      const features = { hasReferences, changesConstraints: !hasReferences, hasTables: true };
      const events = new Set<string>();
      for (let seed = 1; seed <= schedules; seed += 1) {
        const counts = await runSchedule(seed, features).catch((cause) => {
          throw new Error(`seed ${seed} failed`, { cause });
        });
        for (const event of counts.keys()) events.add(event);
      }
      expect([...events]).toEqual(
        expect.arrayContaining(['whole state', 'conflict between writers']),
      );
    },
    schedules * 10_000,
  );

  it('stay whole through holds while transactions overlap continuously', async () => {
    const counts = await runOverlapping();
    expect(counts.get('hold')).toBeGreaterThan(0);
    expect(counts.has(GAVE_UP)).toBe(false);
  });

  it('are not repaired while a decided part is open', async () => {
    expect(await runWithLateCommit()).toBe(false);
  });

  it('let a resumed projection catch up by cuts, and give up on it alone', async () => {
    const { world, tables, run, writeNotes } = await startCluster();
    await run(tables.pauseSecond(true));
    for (let count = 0; count < 5; count += 1) await run(writeNotes(1, 2));
    await world.advance(500);
    tables.isUnreadable = (partition) => partition === 2;
    await run(tables.pauseSecond(false));
    await run(writeNotes(1, 3));
    await world.advance(1_000);
    expect(tables.database.states.every(isWhole)).toBe(true);
    await world.advance(4_000);
    expect(isWhole(tables.database.rows)).toBe(false);
    tables.isUnreadable = () => false;
    await run(writeNotes(1, 2));
    await tables.checkAtRest();
    expect(tables.database.states.every((rows) => isWhole(rowsOf(rows, 'first')))).toBe(true);
  });

  it.each(Object.keys(CHANGES) as (keyof typeof CHANGES)[])(
    'wait for a lagging partition, then give up, and are repaired: %s',
    async (name) => {
      expect(await runWithLag(name, 1, 1_000)).toBe(true);
      expect(await runWithLag(name, 2, 1_000)).toBe(true);
      expect(await runWithLag(name, 1, 6_000)).toBe(false);
    },
  );
});

const changeLinks = (change: (link: any, payload: any) => unknown) =>
  patch(TransactionParticipant, 'linkOf', (_, linkOf, payload, hasAllSteps) => {
    const link = linkOf(payload, hasAllSteps);
    return link && change(link, payload);
  });

const withoutCommits = (entries: any[]) =>
  entries.map((entry) => ({ ...entry, link: { ...entry.link, others: [] } }));

describe('the simulation finds that', () => {
  it('a decision does not name its other parts', async () => {
    changeLinks((link) => ({ ...link, others: [], needs: [] }));
    await expect(runWithLag('transaction', 2, 1_000)).rejects.toThrow('is partial');
  });

  it('a commit lacks its needs', async () => {
    changeLinks((link, { others }) => (others ? link : { ...link, needs: [] }));
    await expect(runWithLag('transaction', 1, 1_000)).rejects.toThrow('is partial');
  });

  it('a decision lacks the needs of its claims', async () => {
    changeLinks((link, { others }) => (others ? null : link));
    await expect(runWithLag('unique value', 1, 1_000)).rejects.toThrow('occurs twice');
  });

  it('a decision lacks the needs of its probes', async () => {
    changeLinks((link, { others }) => (others ? null : link));
    await expect(runWithLag('reference', 1, 1_000)).rejects.toThrow('dangles');
  });

  it('a writer that has given up leaves the marks set', async () => {
    patch(CutPlanner, 'seal', (_, seal, batch) => {
      seal(batch);
      for (const [name, wholeness] of batch.wholeness)
        if (wholeness === 'lost') batch.wholeness.set(name, 'kept');
    });
    await expect(runWithLag('transaction', 1, 6_000)).rejects.toThrow('is partial');
  });

  it('the repair ignores the list indexes', async () => {
    patch(CutRepair, 'hasReachedIndexes', () => true);
    await expect(runWithLag('transaction', 1, 6_000)).rejects.toThrow('is partial');
  });

  it('the repair ignores open parts', async () => {
    patch(SimulatedTables, 'listIndex', ({ cluster }, _, id) => cluster.partition(id).readIndex());
    await expect(runWithLateCommit()).rejects.toThrow('is partial');
  });

  it('a search omits commits', async () => {
    patch(CutPlanner, 'findCut', ({ waiting }, findCut) => {
      const linked = withoutCommits(waiting.linked());
      jest.spyOn(waiting, 'linked').mockReturnValueOnce(linked);
      return findCut();
    });
    await expect(runOverlapping()).rejects.toThrow('not always whole');
  });

  it('a hold is trusted', async () => {
    patch(CutPlanner, 'findCut', (planner, findCut) =>
      planner.isHolding ? planner.waiting.positions('last') : findCut(),
    );
    await expect(runOverlapping()).rejects.toThrow('not always whole');
  });

  it('a hold is never requested', async () => {
    patch(HoldRequester, 'update', () => undefined);
    await expect(runOverlapping()).rejects.toThrow('stand still');
  });

  it('a hold never ends', async () => {
    patch(DecisionHold, 'release', () => undefined);
    await expect(runOverlapping()).rejects.toThrow('starved');
  });

  it('the writer never gives up', async () => {
    patch(CutPlanner, 'giveUp', () => undefined);
    expect(await runWithLag('transaction', 1, 6_000)).toBe(true);
  });
});
