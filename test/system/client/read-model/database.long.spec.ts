// Runs read models in a database that goes back, is dumped, is locked or has unusual settings.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterEach, describe, expect, it } from '@jest/globals';
import { EventsHandler } from '@nestjs/cqrs';
import { Client } from 'pg';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { ResourceAssigned } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { eventually, pause } from '../../../fixtures/eventually.js';
import { describeWith, missingPostgres, missingProgram } from '../../../fixtures/needs.js';
import { FailingProxy } from '../../../fixtures/projection/failing-proxy.js';
import { missingPgBouncer, PgBouncer } from '../../../fixtures/projection/pg-bouncer.js';
import { Assignment, historyModel, rowsOf, untilState, useModelRig } from './model-rig.js';

const isPglite = process.env['METAD_TEST_DATABASE'] === 'pglite' ? 'PGlite has one session' : null;
const missing = isPglite ?? missingPgBouncer() ?? missingProgram('pg_dump') ?? missingPostgres();
const options = { timeoutMs: 1_200 };
const never = () => new Promise(() => {});

let cleanups = [];
afterEach(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
  cleanups = [];
});
// The rig's own hook runs second, when no test holds a lock any longer.
const rig = useModelRig({ gathered: 'prod' });

async function startReady(model = historyModel(), settings = {}) {
  const handle = await rig.start(model, settings);
  cleanups.push(() => rig.stop(handle));
  await handle.ready();
  return handle;
}

async function urlOf(route: string, poolSize = 20): Promise<string> {
  if (route === 'directly') return rig.url();
  const bouncer = await PgBouncer.before(
    rig.url(),
    `default_pool_size = ${poolSize}`,
    'min_pool_size = 0',
  );
  cleanups.push(() => bouncer.close());
  return bouncer.url;
}

/** Runs `statement` in a transaction that stays open until the returned function is called. */
async function hold(statement: string) {
  const client = new Client({ connectionString: rig.url(), application_name: 'a report' });
  await client.connect();
  cleanups.push(() => client.end());
  await client.query(`BEGIN; ${statement}`);
  return () => client.query('COMMIT');
}

/** The callers of `pass` wait until `open` is called. */
function createGate() {
  let open;
  const opened = new Promise((resolve) => (open = resolve));
  const gate = { isReached: false, open, pass: () => ((gate.isReached = true), opened) };
  return gate;
}

const untilError = (handle, pattern: RegExp) =>
  eventually(`the status has ${pattern}`, async () => {
    const status = await handle.status();
    return pattern.test(status.lastError?.message) && status;
  });
const hasScratchSchema = async () =>
  (await rig.sql(`SELECT FROM pg_namespace WHERE nspname = 'moves_v1_build'`)).length > 0;
const ROUTES = ['directly', 'through PgBouncer'];

describeWith(missing, 'a read model', () => {
  describe('whose database goes back', () => {
    it('to a moment in the first build gets complete tables', async () => {
      await rig.assign('a@1', 'b@1');
      const gate = createGate();
      const hooks: any = { before: gate.pass };
      const moves = await rig.start(historyModel({ hooks }));
      await eventually('the handler is called', () => gate.isReached);
      const dump = execFileSync('pg_dump', ['--schema=moves_*', rig.url()]);
      gate.open();
      await moves.waitFor(await rig.assign('c@1'));
      await moves.waitFor(await rig.assign('c@2'));
      const again = createGate();
      const liveEvents = [];
      hooks.before = (event) => (event.isReplay ? again.pass() : liveEvents.push(event));
      cleanups.push(again.open);
      const input = `DROP SCHEMA moves_v1 CASCADE; ${dump}`;
      execFileSync('psql', ['-1q', '-v', 'ON_ERROR_STOP=1', rig.url()], { input, stdio: 'pipe' });
      await eventually(
        'the first build runs again',
        () => again.isReached || liveEvents.length > 0,
      );
      // The live feed would begin to load a snapshot in this time.
      await pause(1_000);
      expect(await moves.status()).toMatchObject({ state: 'building', position: null });
      await expect(rowsOf(moves)).rejects.toMatchObject({ code: 'RESTORING' });
      again.open();
      await untilState(moves, 'following');
      expect([await rowsOf(moves), liveEvents]).toEqual([['a@1*1', 'b@1*1', 'c@2*2'], []]);
      await moves.waitFor(await rig.assign('a@2'));
    });

    it('to a moment before its schema existed builds again', async () => {
      await rig.assign('a@1');
      const moves = await startReady();
      await rig.sql('DROP SCHEMA moves_v1 CASCADE');
      await moves.waitFor(await rig.assign('a@2'));
      expect(await rowsOf(moves)).toEqual(['a@2*2']);
    });
  });

  describe('whose metad_state was emptied', () => {
    it('keeps its rows and names the remedy, which works', async () => {
      await rig.assign('a@1');
      const moves = await startReady();
      await rig.sql('DELETE FROM moves_v1.metad_state');
      const remedy =
        /moves_v1.*metad_state.*Restore the schema from a backup.*empty its other tables/;
      await expect(moves.status()).rejects.toThrow(remedy);
      await expect(rig.start(historyModel())).rejects.toThrow(remedy);
      await eventually('the log has the remedy', () => rig.errors.some((one) => remedy.test(one)));
      expect(await rowsOf(moves)).toEqual(['a@1*1']);
      await rig.sql('TRUNCATE moves_v1.assignment');
      await moves.waitFor(await rig.assign('a@2'));
      expect(await rowsOf(moves)).toEqual(['a@2*2']);
    });

    it('together with its tables builds again at its start', async () => {
      await rig.assign('a@1');
      await rig.stop(await startReady());
      await rig.sql('TRUNCATE moves_v1.metad_state, moves_v1.assignment');
      expect(await rowsOf(await startReady())).toEqual(['a@1*1']);
    });
  });

  describe.each(ROUTES)('that connects %s', (route) => {
    it('follows and runs jobs while pg_dump holds the scratch tables', async () => {
      await rig.assign('a@1');
      await rig.sql(`CREATE SCHEMA big; CREATE TABLE big.t AS SELECT generate_series(1, 300000)`);
      const hooks: any = {};
      const moves = await startReady(historyModel({ hooks }), {
        typeOrm: { url: await urlOf(route) },
      });
      const gate = createGate();
      hooks.before = gate.pass;
      const verified = moves.verify();
      await eventually('the handler is called', () => gate.isReached);
      // The dump keeps its locks for as long as nobody reads its output.
      const dump = spawn('pg_dump', [rig.url()], { stdio: ['ignore', 'pipe', 'inherit'] });
      const ended = once(dump, 'exit');
      cleanups.push(() => (dump.stdout.resume(), ended));
      await once(dump.stdout, 'readable');
      gate.open();
      expect(await verified).toMatchObject({ differingRows: 0 });
      await moves.waitFor(await rig.assign('a@2'));
      expect(await moves.rebuild()).toMatchObject({ differingRows: 0 });
      expect([await rowsOf(moves), await hasScratchSchema()]).toEqual([['a@2*2'], true]);
      dump.stdout.resume();
      expect(await ended).toEqual([0, null]);
      await eventually('the scratch tables are dropped', async () => !(await hasScratchSchema()));
      expect(rig.errors).toEqual([]);
    });

    it('names the record of a job that hangs in another instance, and cancels it', async () => {
      await rig.assign('a@1');
      const settings = { options, typeOrm: { url: await urlOf(route), poolSize: 4 } };
      const hooks: any = {};
      const first = await startReady(historyModel({ hooks }), settings);
      hooks.before = (event) => event.isReplay && never();
      const cancelled = expect(first.rebuild()).rejects.toThrow('the job was cancelled');
      await untilError(first, /has not returned/);
      const second = await startReady(historyModel({ hooks }), settings);
      expect(await second.status()).toMatchObject({
        state: 'failing',
        lastError: { record: { kind: 'resource', id: 'a/a' } },
      });
      const cancels = await Promise.allSettled(Array.from({ length: 8 }, () => second.cancel()));
      expect(cancels.map((one: any) => one.reason?.message ?? 'done')).toEqual([
        'done',
        ...Array(7).fill('read model moves has no job to cancel'),
      ]);
      await cancelled;
      hooks.before = null;
      await untilState(first, 'following');
      expect(await first.verify()).toMatchObject({ differingRows: 0 });
    });
  });

  it.each([
    ['directly', undefined],
    ['through PgBouncer', 20],
    ['through PgBouncer', 2],
  ])(
    'is taken over from a machine that dies in the middle of a statement (%s, connections: %s)',
    async (route, poolSize) => {
      const url = await urlOf(route, poolSize);
      const proxy = await FailingProxy.before(url);
      await startReady(historyModel(), { options, typeOrm: { url: proxy.url } });
      cleanups.push(() => proxy.close());
      proxy.cutWithin('INSERT INTO "moves_v1"."assignment"');
      const position = await rig.assign('a@1');
      await eventually('the statement is cut', () => proxy.isCut);
      const successor = await rig.start(historyModel(), { options, typeOrm: { url } });
      cleanups.push(() => rig.stop(successor));
      await successor.waitFor(position);
      expect(await rowsOf(successor)).toEqual(['a@1*1']);
    },
  );

  describe('that waits for a lock', () => {
    it.each([
      ['a table', 'LOCK moves_v1.assignment IN SHARE MODE'],
      ['its state', 'SELECT FROM moves_v1.metad_state FOR UPDATE'],
    ])('on %s gives up, names the holder and leaves it alone', async (_name, statement) => {
      const moves = await startReady(historyModel(), { options });
      const release = await hold(statement);
      const position = await rig.assign('a@1');
      await untilError(moves, /a lock .*process \d+ \(a report\)/);
      await eventually('the wait has ended', () => rig.errors.some((one) => /lock/.test(one)));
      await release();
      await moves.waitFor(position);
      await untilState(moves, 'following');
    });

    it('can be closed', async () => {
      const moves = await startReady(historyModel(), { options: { timeoutMs: 3_600_000 } });
      await hold('LOCK moves_v1.metad_state');
      await eventually('the model waits', async () => {
        return (await rig.sql('SELECT FROM pg_locks WHERE NOT granted')).length > 0;
      });
      await rig.stop(moves);
      expect(await rig.sql('SELECT FROM pg_locks WHERE NOT granted')).toEqual([]);
    });
  });

  describe('whose handler', () => {
    it('never returns can be closed, and the late handler changes nothing', async () => {
      const gate = createGate();
      const stuck = await startReady(historyModel({ hooks: { before: gate.pass } }), { options });
      const position = await rig.assign('a@1');
      const { lastError } = await untilError(stuck, /has not returned/);
      expect(lastError).toMatchObject({ record: { kind: 'resource', id: 'a/a' }, position });
      await rig.stop(stuck);
      const successor = await startReady();
      gate.open();
      await successor.waitFor(await rig.assign('a@2'));
      expect(await rowsOf(successor)).toEqual(['a@2*2']);
      const names = await rig.sql('SELECT name FROM moves_v1.metad_state ORDER BY name');
      expect(names.map(({ name }) => name)).toEqual([
        'build',
        expect.stringMatching(/^lease-/),
        'live',
        'model',
      ]);
    });

    it('holds the live tables does not keep a job from being cancelled', async () => {
      const gate = createGate();
      cleanups.push(gate.open);
      const hooks = { before: (event) => event.isReplay || gate.pass() };
      const moves = await startReady(historyModel({ hooks }), { options });
      const position = await rig.assign('a@1');
      await eventually('the handler is called', () => gate.isReached);
      const cancelled = expect(moves.verify()).rejects.toThrow('the job was cancelled');
      await eventually('the job waits for the live tables', async () => {
        return (await rig.sql('SELECT FROM pg_locks WHERE NOT granted')).length > 0;
      });
      await moves.cancel();
      await cancelled;
      gate.open();
      await moves.waitFor(position);
      expect(await rowsOf(moves)).toEqual(['a@1*1']);
    });

    it('is slow is called once, and no instance logs an error', async () => {
      let calls = 0;
      const hooks = { before: () => ((calls += 1), pause(3 * options.timeoutMs)) };
      const first = await startReady(historyModel({ hooks }), { options });
      await startReady(historyModel({ hooks }), { options });
      await first.waitFor(await rig.assign('a@1'));
      await untilState(first, 'following');
      expect([calls, rig.errors]).toEqual([1, []]);
    });
  });

  describe('in sessions with other settings', () => {
    @Entity()
    class Reading {
      @PrimaryColumn('text') id: string;
      @Column('float8') sum: number;
      @Column('timestamptz') time: Date;
      @Column('text', { nullable: true }) note: string | null;
    }
    const time = new Date('2020-03-04T05:06:07Z');

    it.each([
      'statement_timeout=300',
      'extra_float_digits=-10',
      'DateStyle=German',
      'array_nulls=off',
    ])('makes the same rows with %s', async (setting) => {
      @ReadModel({ name: 'readings', version: 1, entities: [Reading], needs: 'history' })
      @EventsHandler(ResourceAssigned)
      class Readings {
        async handle(_event, tables) {
          // A statement of the handler also makes the buffer read its rows again.
          await (await tables.manager()).query('SELECT pg_sleep(0.35)');
          const row = (await tables.get(Reading, { id: 'x' })) ?? { id: 'x', sum: 0, time };
          tables.put(Reading, { ...row, sum: row.sum + 1 / 3, note: null });
        }

        onErased() {}
      }
      await rig.assign('a@1', 'a@2');
      const typeOrm = { extra: { options: `-c ${setting}` } };
      const readings = await rig.start(Readings, { typeOrm });
      await eventually('the build has ended', () => readings.isReady() || rig.errors.length > 0);
      expect(rig.errors).toEqual([]);
      expect(await rig.sql('SELECT * FROM readings_v1.reading')).toEqual([
        { id: 'x', sum: 2 / 3, time, note: null },
      ]);
    });
  });

  describe('warns at its start', () => {
    it('of a publication of all tables', async () => {
      await rig.sql('CREATE PUBLICATION everything FOR ALL TABLES; CREATE PUBLICATION nothing');
      cleanups.push(() => rig.sql('DROP PUBLICATION everything, nothing'));
      await startReady();
      expect(rig.warnings).toEqual([
        expect.stringMatching(/publication everything .*moves_v1_build.*FOR TABLES IN SCHEMA/),
      ]);
    });

    it('of the views that read an older version', async () => {
      const second = await startReady(historyModel({ version: 2 }));
      await rig.sql(`CREATE VIEW public.busy AS SELECT id, node FROM moves_v2.assignment;
        CREATE MATERIALIZED VIEW public.total AS SELECT count(*) FROM moves_v2.assignment`);
      await startReady(historyModel({ version: 1 }));
      await startReady(historyModel({ version: 2 }));
      expect([rig.warnings, await second.repository(Assignment).count()]).toEqual([[], 0]);
      await startReady(historyModel({ version: 10 }));
      expect(rig.warnings).toEqual([
        expect.stringMatching(/moves_v2.*public\.busy, public\.total.*moves_v10/),
      ]);
    });
  });
});
