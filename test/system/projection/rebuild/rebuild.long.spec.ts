import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  jest,
} from '@jest/globals';
import { asLogIndex, type PartitionId } from '@metad/foundation';
import {
  directCallProjectionEventBus,
  createProjectionVersion,
  dropProjectionVersion,
  ProjectionProcessor,
  ProjectionJobThrottle,
  ProjectionVersion,
  ProjectionRebuilder,
  RunSuspended,
  type RebuildOptions,
  verifyProjectionVersion,
} from '@metad/projection';
import { systemClock } from '@metad/wire';
import { Client } from 'pg';
import { loadProjectionCursors } from '../../../../libs/projection/src/checkpoint/checkpoint-store.js';
import { LocalEntrySource } from '../../../../src/events/local-entry-source.js';
import {
  AppliedLog,
  appendWorkload,
  partitionsUpTo,
} from '../../../fixtures/projection/applied-log.js';
import { eventually, patienceMs, pause } from '../../../fixtures/eventually.js';
import { openTestProjections } from '../../../fixtures/projection/projection-schema.js';
import { ReplayedLog } from '../../../fixtures/projection/replayed-log.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

const incarnation = 'abc';
const stopped = { kind: 'paused', reason: 'paused by the test' } as const;
let postgres: TestDatabase;
let model: Awaited<ReturnType<typeof openTestProjections>>;
let log: AppliedLog;
let replayed: ReplayedLog;
let entrySource: LocalEntrySource;
let processor: ProjectionProcessor;
/** If false, the live tables stay where they are, as if their writer were another, slow node. */
let isWriter: boolean;

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());

beforeEach(async () => {
  model = await openTestProjections(postgres.url);
  startProcessor(3);
});
afterEach(async () => {
  await processor.stop();
  await model.close();
});

/** Begins an empty log, and a processor that writes it to the live tables. */
function startProcessor(partitions: number): void {
  log = new AppliedLog(partitionsUpTo(partitions));
  replayed = new ReplayedLog(log);
  const limits = { entriesMax: 500, bytesMax: 1e9, entriesMin: 500 };
  entrySource = new LocalEntrySource(replayed.ports(), limits);
  isWriter = true;
  const writes = () => isWriter;
  processor = new ProjectionProcessor(
    { eventBus: directCallProjectionEventBus, ...ports(), source: entrySource, writes },
    model.versions,
  );
  processor.start();
}

const ports = () => ({
  database: model.database,
  clock: systemClock,
  incarnation,
  partitions: (): readonly PartitionId[] => log.partitions,
  committed: async (partition: PartitionId) => log.head(partition),
  present: (partition: PartitionId, kind: string | null) =>
    log.stateAt(partition, entrySource.head(partition), kind),
});

/** Appends to the log and passes the new entries to the source, as a state machine would. */
function work(seed: number, count: number): void {
  const before = new Map(log.partitions.map((p) => [p, log.head(p)]));
  appendWorkload(log, seed, count);
  for (const [partition, from] of before) {
    for (let at = from + 1; at <= log.head(partition); at += 1) {
      entrySource.applied(log.entryAt(partition, asLogIndex(at)));
    }
  }
}

async function caughtUp(): Promise<void> {
  for (const { name } of processor.versions) {
    for (const p of log.partitions) {
      expect(await processor.watermark(name)?.wait(p, log.head(p), patienceMs)).toBe(true);
    }
  }
}

const live = (name: string): ProjectionVersion => {
  const found = processor.versions.find((version) => version.name === name);
  if (!found) throw new Error(name);
  return found;
};

async function begin(
  name: string,
  options: RebuildOptions,
  throttle = new ProjectionJobThrottle(systemClock, null),
) {
  const { definition } = live(name);
  const made = await model.database.transaction((session) =>
    createProjectionVersion(session, definition, options.source, { defersIndexes: true }),
  );
  return runOf(name, made, options, throttle);
}

function runOf(
  name: string,
  version: number,
  options: RebuildOptions,
  throttle: ProjectionJobThrottle,
): ProjectionRebuilder {
  const made = new ProjectionVersion(live(name).definition, version);
  return new ProjectionRebuilder(
    { ...ports(), source: entrySource, processor },
    made,
    throttle,
    options,
  );
}

const verified = (version: ProjectionVersion) =>
  verifyProjectionVersion(
    { ...ports(), source: entrySource, turn: async () => undefined },
    version,
  );

const query = (text: string): Promise<Record<string, unknown>[]> => model.queries.query(text);

/** Calls `replace` with each CREATE INDEX on the new table, and runs the SQL that it returns. */
function interceptIndexes(replace: (text: string) => string) {
  const transaction = model.database.transaction.bind(model.database);
  model.database.transaction = (body, options) =>
    transaction((session) => {
      const run: typeof session.run = ({ text, ...rest }) =>
        session.run({
          ...rest,
          text: /^CREATE INDEX "IDX_resource_v2/.test(text) ? replace(text) : text,
        });
      return body({ ...session, run });
    }, options);
}

describe('a rebuild', () => {
  it('replays the log into new tables, verifies them, and switches to them', async () => {
    work(1, 4_000);
    await caughtUp();
    const run = await begin('resource', { source: 'log' });
    await run.build();
    const report = await run.verify();
    expect(report.equal).toBe(true);
    expect(await run.activate()).toBe(true);
    expect(live('resource').version).toBe(2);
    expect(await query('SELECT count(*) AS n FROM resource')).toEqual(
      await query('SELECT count(*) AS n FROM resource_v1'),
    );
    work(2, 500);
    await caughtUp();
    expect((await verified(live('resource'))).equal).toBe(true);
    expect(await query('SELECT count(*)::int AS n FROM resource_v2')).toEqual([
      { n: [...log.records.values()].length },
    ]);
  });

  it('can start from a snapshot', async () => {
    work(1, 4_000);
    await caughtUp();
    replayed.snapshotsAt.push(1_000);
    replayed.first = 900;
    const run = await begin('resource', { source: 'snapshot', changesMax: 50 });
    await run.build();
    expect((await run.verify()).equal).toBe(true);
    expect(await run.activate()).toBe(true);
  });

  it('never lets a query fail or see half a table', async () => {
    work(3, 3_000);
    await caughtUp();
    const expected = await query('SELECT count(*)::int AS n FROM resource');
    let running = true;
    const asking = (async () => {
      while (running) {
        expect(await query('SELECT count(*)::int AS n FROM resource')).toEqual(expected);
      }
    })();
    for (let round = 0; round < 3; round += 1) {
      const run = await begin('resource', { source: 'log' });
      await run.build();
      await run.verify();
      expect(await run.activate()).toBe(true);
    }
    running = false;
    await asking;
    expect(live('resource').version).toBe(4);
  });

  it('resumes from its checkpoints after an interruption', async () => {
    work(4, 4_000);
    await caughtUp();
    const throttle = new ProjectionJobThrottle(systemClock, 1);
    const first = await begin('resource', { source: 'log', changesMax: 100 }, throttle);
    const building = first.build();
    await eventually('a batch is written', () => first.progress().rows > 0);
    throttle.end(new RunSuspended('stop'));
    await expect(building).rejects.toThrow(RunSuspended);
    const second = runOf(
      'resource',
      2,
      { source: 'log' },
      new ProjectionJobThrottle(systemClock, null),
    );
    await second.build();
    expect((await second.verify()).equal).toBe(true);
    expect(await second.activate()).toBe(true);
    const all = await Promise.all(log.partitions.map((p) => log.read(p, asLogIndex(0), 4_000)));
    const changes = all.flat().flatMap((entry) => entry.changes).length;
    expect(first.progress().rows + second.progress().rows).toBe(changes);
  });

  it('runs while commands are applied, and ends at the head of the log', async () => {
    work(5, 2_000);
    await caughtUp();
    const run = await begin('history', { source: 'log', changesMax: 100 });
    const applying = (async () => {
      for (let round = 0; round < 30; round += 1) {
        work(50 + round, 50);
        await pause(5);
      }
    })();
    await run.build();
    await run.verify();
    expect(await run.activate()).toBe(true);
    await applying;
    await caughtUp();
    expect((await verified(live('history'))).equal).toBe(true);
  });

  it('ends although many partitions receive entries during each pass over them', async () => {
    await processor.stop();
    startProcessor(32);
    work(1, 500);
    const throttle = new ProjectionJobThrottle(systemClock, null);
    // Each write of the rebuild takes as long as 50 commands, so a pass is followed by 1,600.
    let remainingWrites = 32 * 20;
    jest.spyOn(throttle, 'spend').mockImplementation(() => {
      if (remainingWrites > 0) work((remainingWrites -= 1), 50);
    });
    const run = await begin('resource', { source: 'log', compareWithLive: false }, throttle);
    await run.build();
    await run.verify();
    await run.activate();
    expect(remainingWrites).toBeGreaterThan(0);
    await caughtUp();
    expect(await verified(live('resource'))).toMatchObject({ version: 2, equal: true });
  });

  it.each([
    ['a running version', null],
    ['no running version', stopped],
  ])('ends although entries arrive during every batch, with %s', async (_, fault) => {
    work(1, 300);
    await caughtUp();
    await processor.exclusive(async () => void (live('resource').fault = fault));
    const run = await begin('resource', { source: 'log', compareWithLive: false });
    // A target that moved would be ahead again after each of these batches.
    let remainingBatches = 40;
    const throttle = run['throttle'];
    jest.spyOn(throttle, 'spend').mockImplementation(() => void (remainingBatches -= 1));
    jest.spyOn(throttle, 'turn').mockImplementation(async () => {
      if (remainingBatches <= 0) return;
      work(remainingBatches, 12);
      if (!fault) await caughtUp();
    });
    await run.build();
    await run.activate();
    expect(remainingBatches).toBeGreaterThan(0);
    await caughtUp();
    expect(await verified(live('resource'))).toMatchObject({ version: 2, equal: true });
  });

  it('catches up in many partitions with one transaction', async () => {
    await processor.stop();
    startProcessor(32);
    const throttle = new ProjectionJobThrottle(systemClock, null);
    const run = await begin('resource', { source: 'log' }, throttle);
    await run.build();
    work(1, 500);
    await caughtUp();
    const batches = jest.spyOn(throttle, 'spend');
    expect(await run.activate()).toBe(true);
    expect(batches).toHaveBeenCalledTimes(1);
  });

  describe('that is not compared', () => {
    const indexesOf = (version: number) =>
      query(`SELECT index::int FROM projection_checkpoint
        WHERE projection = 'resource' AND version = ${version} ORDER BY partition`);
    let run: ProjectionRebuilder;

    beforeEach(async () => {
      work(1, 200);
      await caughtUp();
      run = await begin('resource', { source: 'log', compareWithLive: false });
      isWriter = false;
      work(2, 200);
      await run.build();
    });

    it('switches at the checkpoints of the running version, not at the head', async () => {
      const before = await indexesOf(1);
      await run.activate();
      expect(await indexesOf(2)).toEqual(before);
      expect(before).not.toEqual(log.partitions.map((p) => ({ index: log.head(p) })));
    });

    it('retries a switch that finds it beyond the running version', async () => {
      await run.verify();
      jest
        .spyOn(run['switcher']['targets'], 'waitForRunningVersion')
        .mockResolvedValueOnce('reached');
      const switching = run.activate();
      await eventually('the retry', () => run.progress().reason?.includes('have not reached'));
      isWriter = true;
      processor.followWriters();
      await switching;
      expect(await indexesOf(1)).toEqual(await indexesOf(2));
    });

    it('switches although the live tables have stopped on another node', async () => {
      await run.verify();
      await run.activate();
      expect(live('resource').version).toBe(2);
      expect(await indexesOf(2)).toEqual(log.partitions.map((p) => ({ index: log.head(p) })));
    });
  });

  it('writes the last entries during the switch, also after a failed attempt', async () => {
    work(6, 200);
    await caughtUp();
    const run = await begin('history', { source: 'log' });
    await run.build();
    // The live tables advance after the rebuild has caught up, just before writers are blocked.
    const exclusive = processor.exclusive.bind(processor);
    processor.exclusive = async (body) => {
      processor.exclusive = exclusive;
      work(7, 50);
      await caughtUp();
      return exclusive(body);
    };
    // Sequences are not transactional, so this trigger fails only the first attempt.
    await query(`CREATE SEQUENCE attempt;
      CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF nextval('attempt') = 1 THEN RAISE lock_not_available; END IF;
        RETURN NEW;
      END $$;
      CREATE TRIGGER fail_once BEFORE UPDATE ON projection_version
        FOR EACH ROW WHEN (NEW.state = 'live') EXECUTE FUNCTION fail_once()`);
    expect(await run.activate()).toBe(true);
    expect(await query('SELECT last_value::int FROM attempt')).toEqual([{ last_value: 2 }]);
    const count = (table: string) => query(`SELECT count(*) FROM ${table}`);
    expect(await count('history_v2')).toEqual(await count('history_v1'));
    expect((await verified(live('history'))).equal).toBe(true);
  });

  it('is verified against the current state machine, without a second replay', async () => {
    work(6, 2_000);
    await caughtUp();
    const run = await begin('resource', { source: 'log' });
    await run.build();
    const replays = jest.spyOn(entrySource, 'recordsAt');
    work(7, 500);
    const { equal, partitions } = await run.verify();
    expect(equal).toBe(true);
    expect(partitions.map(({ index }) => index)).toEqual(log.partitions.map((p) => log.head(p)));
    expect(replays).not.toHaveBeenCalled();
    expect(await run.activate()).toBe(true);
  });

  it('replays each partition once, although the log outgrows the buffer meanwhile', async () => {
    await processor.stop();
    const limits = { entriesMax: 2_000, bytesMax: 1e9, entriesMin: 2_000 };
    entrySource = new LocalEntrySource(replayed.ports(), limits);
    work(1, 2_500);
    live('resource').fault = stopped;
    const run = await begin('resource', { source: 'log', compareWithLive: false });
    jest.spyOn(entrySource, 'atOldestSnapshot').mockImplementation(async (partition) => {
      work(10 + partition, 1_200);
      return null;
    });
    await run.build();
    interceptIndexes((text) => {
      work(text.length, 800);
      return text;
    });
    await run.verify();
    await run.build();
    expect(entrySource.replays.get('rebuild')).toBe(log.partitions.length);
  });

  it('drops only its own tables when it is abandoned', async () => {
    work(6, 500);
    await caughtUp();
    const run = await begin('resource', { source: 'log' });
    await run.build();
    await model.database.transaction((session) => dropProjectionVersion(session, 'resource', 2));
    await model.database.transaction((session) => dropProjectionVersion(session, 'resource', 1));
    expect(
      await query(`SELECT to_regclass('resource_v1') IS NULL AS one,
      to_regclass('resource_v2') IS NULL AS two`),
    ).toEqual([{ one: false, two: true }]);
  });

  it('leaves no checkpoints if another node loads them while its tables are dropped', async () => {
    const run = await begin('resource', { source: 'log' });
    await run.build();
    let loading: Promise<unknown> = Promise.resolve();
    await model.database.transaction(async (session) => {
      await dropProjectionVersion(session, 'resource', 2);
      loading = loadProjectionCursors(model.database, [run.version], log.partitions, incarnation);
      await Promise.race([loading, pause(500)]);
    });
    await loading;
    expect(await query('SELECT FROM projection_checkpoint WHERE version = 2')).toEqual([]);
  });
});

describe('a rebuild whose handler throws', () => {
  it.each([
    ['log', 'handle'],
    ['snapshot', 'rowsOf'],
  ] as const)('fails from the %s, whatever the message says', async (source, method) => {
    work(1, 100);
    await caughtUp();
    const run = await begin('resource', { source, compareWithLive: false });
    jest.spyOn(run.version.definition.handler, method).mockImplementationOnce(() => {
      throw new Error('the field timeout is missing');
    });
    await expect(run.build()).rejects.toThrow(
      /projection resource failed on .* timeout is missing/,
    );
  });
});

describe('the secondary indexes of a rebuild', () => {
  const indexesOf = async (version: number) => {
    const rows = await query(`SELECT indexdef FROM pg_indexes
      WHERE schemaname = current_schema() AND tablename = 'resource_v${version}' ORDER BY 1`);
    return rows.map(({ indexdef }) => String(indexdef).replaceAll(`_v${version}`, ''));
  };

  let throttle: ProjectionJobThrottle;
  let run: ProjectionRebuilder;
  beforeEach(async () => {
    work(1, 100);
    await caughtUp();
    throttle = new ProjectionJobThrottle(systemClock, null);
    run = await begin('resource', { source: 'log' }, throttle);
    await run.build();
  });

  it.each(['verify', 'activate'] as const)('are created after the load, by %s', async (step) => {
    expect(await indexesOf(2)).toHaveLength(1);
    await run[step]();
    expect(await indexesOf(2)).toEqual(await indexesOf(1));
  });

  it('are created once each if the rebuild is interrupted', async () => {
    let created = 0;
    interceptIndexes((text) => ((created += 1) === 3 ? 'SELECT 1 / 0' : text));
    await expect(run.verify()).rejects.toThrow('division by zero');
    expect(await indexesOf(2)).toHaveLength(3);
    const resumed = runOf('resource', 2, { source: 'log' }, throttle);
    await resumed.build();
    expect(await resumed.verify()).toMatchObject({ equal: true, missingIndexes: [] });
    expect(await indexesOf(2)).toEqual(await indexesOf(1));
  });

  it('have their own statement timeout', async () => {
    interceptIndexes(() => `DO $$ BEGIN RAISE '%', current_setting('statement_timeout'); END $$`);
    await expect(run.verify()).rejects.toThrow('6h');
  });

  it('do not delay the end of the job', async () => {
    // PGlite cannot cancel a statement.
    const isPglite = await model.database.transaction(async ({ isExclusive }) => isExclusive);
    interceptIndexes((text) => {
      throttle.end(new RunSuspended('stop'));
      return isPglite ? text : 'SELECT pg_sleep(3600)';
    });
    await expect(run.verify()).rejects.toThrow(RunSuspended);
  });
});

describe('a switch', () => {
  /** Switches to new tables, and returns the messages of its transaction. Each is a round trip. */
  async function messagesOfSwitch(name: string, hasWideRows: boolean): Promise<string[]> {
    work(1, 100);
    await caughtUp();
    const run = await begin(name, { source: 'log' });
    await run.build();
    await run.verify();
    run.version.hasWideRows = hasWideRows;
    const query = jest.spyOn(Client.prototype, 'query');
    await run.activate();
    const messages = query.mock.calls.map(([one], at) => ({
      client: query.mock.contexts[at],
      text: String(one.text ?? one),
    }));
    query.mockRestore();
    const start = messages.findIndex(({ text }) => text.includes('ORDER BY partition FOR UPDATE'));
    const own = messages.slice(start).filter(({ client }) => client === messages[start].client);
    const texts = own.map(({ text }) => text);
    return texts.slice(0, texts.indexOf('COMMIT') + 1);
  }

  it.each([
    ['resource', 11, false],
    ['history', 11, true],
    // Below feature level 10, the switch must ask under its lock whether another node has widened the views.
    ['history', 12, false],
  ])('holds its locks on %s for %i round trips', async (name, roundTrips, hasWideRows) => {
    const messages = await messagesOfSwitch(name, hasWideRows);
    const blockingReaders = messages.slice(messages.findIndex((one) => one.includes(' VIEW ')));
    expect([messages.length, blockingReaders.length]).toEqual([roundTrips, 2]);
  });

  it('is followed by a reload whose round trips do not grow with the projections', async () => {
    await eventually('the processor has started', () => processor.isLoaded);
    const run = await processor.exclusive(async () => jest.spyOn(model.database, 'run'));
    const texts = await processor.exclusive(async () => run.mock.calls.map(([{ text }]) => text));
    // The processor also checks the live versions once per second.
    expect(texts.filter((text) => !text.includes("v.state = 'live'"))).toHaveLength(2);
  });
});

describe('verification', () => {
  it('reports rows that were changed, removed or added manually', async () => {
    work(7, 2_000);
    await caughtUp();
    expect((await verified(live('resource'))).equal).toBe(true);
    const [first, second] = await query(
      'SELECT namespace, resource_id, tenant_id, partition FROM resource ORDER BY 1, 2 LIMIT 2',
    );
    const at = (row?: Record<string, unknown>): string =>
      `resource_id = '${String(row?.['resource_id'])}'`;
    await query(`UPDATE resource_v1 SET node = 'elsewhere' WHERE ${at(first)}`);
    await query(`DELETE FROM resource_v1 WHERE ${at(second)}`);
    await query(`INSERT INTO resource_v1 (namespace, resource_id, tenant_id, node, labels, version,
      created_at, updated_at, index, partition)
      VALUES ('prod', 'ghost', 't1', 'node-1', '{}', 1, now(), now(), 1, 1)`);
    const report = await verified(live('resource'));
    expect(report.equal).toBe(false);
    const named = report.differences.map((d) => [d.difference, d.key[2]]);
    expect(named.sort()).toEqual(
      [
        ['changed', first?.['resource_id']],
        ['missing', second?.['resource_id']],
        ['unexpected', 'ghost'],
      ].sort(),
    );
    const run = await begin('resource', { source: 'log' });
    await run.build();
    await run.verify();
    await run.activate();
    expect((await verified(live('resource'))).equal).toBe(true);
  });

  it('disables the idle timeout only for its own frozen transaction', async () => {
    const limit = { text: `SHOW idle_in_transaction_session_timeout` };
    const shown = (frozen: boolean) =>
      model.database.transaction(async (session) => (await session.run(limit)).rows, { frozen });
    const name = 'idle_in_transaction_session_timeout';
    expect(await shown(true)).toEqual([{ [name]: '0' }]);
    expect(await shown(false)).toEqual([{ [name]: '1min' }]);
  });
});

it('leaves the trimmed entries out of the progress of a table of past changes', async () => {
  work(1, 300);
  await caughtUp();
  const run = await begin('history', { source: 'log' });
  const { total } = run.progress();
  for (const partition of log.partitions)
    replayed.horizons.set(partition, { index: asLogIndex(10), at: 0 });
  expect(run.progress()).toMatchObject({ done: 0, total: total - 10 * log.partitions.length });
});
