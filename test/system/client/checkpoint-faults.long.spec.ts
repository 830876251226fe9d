import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { DataSource, EntitySchema } from 'typeorm';
import { EventSubscription } from '../../../libs/client/src/cqrs/event-subscription.js';
import { MemoryMetad } from '../../../libs/client/src/testing/index.js';
import {
  EventCheckpoint,
  repositoryInCheckpointTransaction,
  TypeOrmCheckpointStore,
} from '../../../libs/client/src/typeorm/index.js';
import { ENTRY_POSITIONS } from '../../../libs/client/src/watch/watch.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { describeWith, missingPostgres } from '../../fixtures/needs.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { FailingProxy } from '../../fixtures/projection/failing-proxy.js';
import { missingPgBouncer, PgBouncer } from '../../fixtures/projection/pg-bouncer.js';
import { execute } from '../../fixtures/test-database.js';

// The table has no unique constraint, so an event that is applied twice leaves two rows.
const Arrival = new EntitySchema<{ id: string }>({
  name: 'arrival',
  columns: { id: { type: 'text', primary: true } },
});

describeWith(missingPgBouncer() ?? missingPostgres(), 'a TypeORM checkpoint', () => {
  let postgres: OwnPostgres;
  let url: string;
  let client, placed, errors, cleanups, afterInsert;

  const sql = (text) => execute(postgres.url, text);
  const killConnections = () =>
    sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'`);
  const logged = (text) => eventually(text, () => errors.some((error) => error.includes(text)));

  async function connect(through = url, timeoutMs?: number) {
    const entities = [EventCheckpoint, Arrival];
    // Without an idle timeout, only the store can replace the pool's one connection.
    const extra = { max: 1, idleTimeoutMillis: 0 };
    const database = await new DataSource({
      type: 'postgres',
      url: through,
      entities,
      extra,
    }).initialize();
    cleanups.push(() => database.destroy());
    return { database, checkpoints: new TypeOrmCheckpointStore(database, { timeoutMs }) };
  }

  async function subscribe(through = url, timeoutMs?: number, handlerLimits?) {
    const { database, checkpoints } = await connect(through, timeoutMs);
    const take = async ({ id }: any) => {
      const arrivals = repositoryInCheckpointTransaction(database.getRepository(Arrival));
      await arrivals.insert({ id });
      await afterInsert(arrivals);
    };
    const log = (message) => errors.push(message);
    const subscription = new EventSubscription(
      {
        watch: (from, signal) =>
          client.watch({}, { from, signal, progress: true, [ENTRY_POSITIONS]: true }),
        listeners: new Map([['TenantPlaced', [{ take }]]]),
        logger: { warn: log, error: log },
        ...(handlerLimits && { handlerLimits }),
      },
      { name: 'arrivals', checkpoints, from: 'start', backoff: { baseMs: 10, capMs: 50 } },
    );
    subscription.start();
    cleanups.push(() => subscription.stop());
    return subscription;
  }

  function duringNextEvent(fault) {
    afterInsert = (arrivals) => ((afterInsert = () => {}), fault(arrivals));
  }

  async function expectEachEventOnce() {
    placed.push(`t${placed.length}`);
    await client.command('PlaceTenant', { tenantId: placed.at(-1), cell: 'c' });
    const ids = await eventually('every event is handled', async () => {
      const found = (await sql('SELECT id FROM arrival ORDER BY id')).map(({ id }) => id);
      return placed.every((id) => found.includes(id)) && found;
    });
    expect(ids).toEqual(placed);
  }

  beforeAll(async () => {
    postgres = await OwnPostgres.start();
    url = Object.assign(new URL(postgres.url), { username: 'app', password: 'app' }).href;
    await sql(`CREATE TABLE metad_checkpoint (name text PRIMARY KEY, position text NOT NULL);
      CREATE TABLE arrival (id text);
      CREATE ROLE app LOGIN PASSWORD 'app';
      CREATE ROLE writer ROLE app;
      REVOKE CREATE ON SCHEMA public FROM PUBLIC;
      GRANT SELECT, INSERT, UPDATE ON metad_checkpoint, arrival TO writer`);
  });
  beforeEach(async () => {
    await sql(
      'TRUNCATE metad_checkpoint, arrival; ALTER ROLE app RESET ALL; ALTER ROLE app RESET role',
    );
    const memory = new MemoryMetad({ partitions: 1, gathered: 'none' });
    client = await memory.client('prod');
    [placed, errors, cleanups, afterInsert] = [[], [], [() => memory.close()], () => {}];
  });
  afterEach(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });
  afterAll(() => postgres.close());

  it('survives killed connections, a restart, and a crash that leaves older data', async () => {
    await subscribe();
    for (const fault of [killConnections, () => postgres.keepCopy(), () => postgres.goesBack()]) {
      duringNextEvent(fault);
      await expectEachEventOnce();
    }
  });

  it.each(['app', 'writer'])('replaces a connection of %s that falls silent', async (role) => {
    await sql(`ALTER ROLE app SET role = ${role}`);
    const proxy = await FailingProxy.before(url);
    cleanups.push(() => proxy.close());
    await subscribe(proxy.url, 600);
    duringNextEvent(async (arrivals) => {
      // The proxy would pass on the server's closing of the connection, unlike a lost network.
      await arrivals.query('SET LOCAL idle_in_transaction_session_timeout = 0');
      proxy.silence();
    });
    await expectEachEventOnce();
    await logged('did not answer within 600 ms');
    proxy.silence();
    await expectEachEventOnce();
  });

  it.each(['app', 'writer'])('is taken over from %s in the middle of a statement', async (role) => {
    await sql(`ALTER ROLE app SET role = ${role}`);
    const proxy = await FailingProxy.before(url);
    await subscribe(proxy.url, 600);
    cleanups.push(() => proxy.close());
    await expectEachEventOnce();
    proxy.cutWithin('INSERT INTO "arrival"');
    const handled = expectEachEventOnce();
    await eventually('the statement is cut', () => proxy.isCut);
    await subscribe(url, 600);
    await handled;
  });

  it('is taken over behind a PgBouncer that has only two connections', async () => {
    const bouncer = await PgBouncer.before(url, 'default_pool_size = 2', 'min_pool_size = 0');
    cleanups.push(() => bouncer.close());
    const proxy = await FailingProxy.before(bouncer.url);
    await subscribe(proxy.url, 600);
    cleanups.push(() => proxy.close());
    await expectEachEventOnce();
    proxy.cutWithin('INSERT INTO "arrival"');
    const handled = expectEachEventOnce();
    await eventually('the statement is cut', () => proxy.isCut);
    await subscribe(bouncer.url, 600);
    await handled;
  });

  it.each([
    ['a handler', () => new Promise(() => {})],
    ["a handler's statement", (arrivals) => arrivals.query('SELECT pg_sleep(3600)')],
  ])('names the record of %s that never returns, and stops without it', async (_name, hang) => {
    const stuck = await subscribe(url, undefined, { slowMs: 200, stopMs: 200 });
    duringNextEvent(hang);
    const handled = expectEachEventOnce();
    await logged('has not returned');
    expect(stuck.failure).toMatchObject({ record: { kind: 'tenant', id: 't0' } });
    await stuck.stop();
    await subscribe();
    await handled;
  });

  it('reports a frozen server, and continues afterwards', async () => {
    await subscribe(url, 600);
    let frozen: readonly number[] = [];
    duringNextEvent(() => {
      // A stopped postmaster neither starts nor reaps children.
      process.kill(postgres.processes()[0]!, 'SIGSTOP');
      frozen = postgres.processes();
      for (const pid of frozen) process.kill(pid, 'SIGSTOP');
    });
    const handled = expectEachEventOnce();
    try {
      await eventually('the server is frozen', () => frozen.length > 0);
      await logged('did not provide a connection within 600 ms');
    } finally {
      // The postmaster continues last, because it would reap a child that has exited.
      for (const pid of [...frozen].reverse()) process.kill(pid, 'SIGCONT');
    }
    await handled;
  });

  it('waits for a statement and a handler that take longer than timeoutMs', async () => {
    afterInsert = (arrivals) => arrivals.query('SELECT pg_sleep(1.5)').then(() => pause(1_000));
    await subscribe(url, 600);
    await expectEachEventOnce();
  });

  it.each(['directly', 'through PgBouncer'])(
    'replaces a read-only connection made %s',
    async (route) => {
      await sql('ALTER ROLE app SET default_transaction_read_only = on');
      const bouncer = route === 'directly' ? null : await PgBouncer.before(url);
      cleanups.push(() => bouncer?.close());
      await subscribe(bouncer?.url);
      await logged('read-only transaction');
      await sql('ALTER ROLE app RESET ALL');
      await expectEachEventOnce();
    },
  );

  it('is needed by repositoryInCheckpointTransaction, on the same data source', async () => {
    const [{ database }, { checkpoints }] = [await connect(), await connect()];
    const write = async () =>
      void repositoryInCheckpointTransaction(database.getRepository(Arrival));
    for (const run of [write, () => checkpoints.transaction(write)])
      await expect(run()).rejects.toThrow(
        'was called for arrival outside a checkpoint transaction',
      );
  });

  it('works where advisory locks are revoked', async () => {
    const privilege = 'EXECUTE ON FUNCTION pg_advisory_xact_lock_shared(integer, integer)';
    await sql(`REVOKE ${privilege} FROM PUBLIC`);
    cleanups.push(() => sql(`GRANT ${privilege} TO PUBLIC`));
    await subscribe();
    await expectEachEventOnce();
    expect(errors).toEqual([]);
  });

  it('waits for a missing table', async () => {
    await sql('ALTER TABLE metad_checkpoint RENAME TO hidden');
    await subscribe();
    await logged('"metad_checkpoint" does not exist');
    await sql('ALTER TABLE hidden RENAME TO metad_checkpoint');
    await expectEachEventOnce();
  });

  it('is shared behind PgBouncer, with serializable transactions', async () => {
    await sql(`ALTER ROLE app SET default_transaction_isolation = 'serializable'`);
    const bouncer = await PgBouncer.before(url);
    cleanups.push(() => bouncer.close());
    await Promise.all([1, 2, 3].map(() => subscribe(bouncer.url)));
    for (let round = 0; round < 5; round += 1) await expectEachEventOnce();
  });

  it('is created by one instance, and is not continued after its row is lost', async () => {
    await sql(`ALTER ROLE app SET default_transaction_isolation = 'serializable'`);
    const stores = await Promise.all([1, 2, 3].map(async () => (await connect()).checkpoints));
    const created = await Promise.all(stores.map((store) => store.save('s', 'first', null)));
    expect(created.sort()).toEqual([false, false, true]);
    await sql('TRUNCATE metad_checkpoint');
    expect(await stores[0]!.save('s', 'second', 'first')).toBe(false);
    expect(await stores[0]!.load('s')).toBeNull();
  });
});
