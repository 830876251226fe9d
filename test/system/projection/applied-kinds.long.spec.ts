import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { ReadConsistencyLevel, MetadError } from '@metad/contract';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { compileKinds, type TypeScriptKind } from '@metad/kinds/typescript';
import type { AppliedKind, RawKindDeclaration } from '@metad/kinds/rules';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import {
  fromLog,
  ProjectedNode,
  type ProjectedNodeOptions,
} from '../../fixtures/projection/projected-node.js';

// Adds, changes and removes applied kinds while the tables of other kinds are written and read.

const pool = {
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  fields: { size: { type: 'integer', max: 4096 }, node: { type: 'text', optional: true } },
  indexes: ['node'],
};
const rack = { ...pool, kind: 'rack', key: ['rack'], fields: {}, indexes: [] };

let postgres: OwnPostgres;
let kinds: KnownKinds;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
});
afterAll(() => postgres.close());
afterEach(() => node.dispose());

/** Sets the applied kinds to `applied`, as a new generation from partition 0 would. */
function apply(...applied: RawKindDeclaration[]): void {
  const generation = kinds.now.generation + 1;
  const changed = applied.map((written): AppliedKind => {
    const kind = String(written['kind']);
    const before = kinds.now.find(kind);
    if (before && JSON.stringify(before.written) === JSON.stringify(written)) return before;
    return { kind, written, generation, since: before?.since ?? generation };
  });
  kinds.learn({ kinds: { generation, applied: changed } });
}

function begin(options: Partial<ProjectedNodeOptions> = {}): void {
  node = new ProjectedNode({ url: postgres.url, kinds, ...options });
}

/** Restarts the node with the same schema, log and known kinds. */
async function beginAgain(): Promise<void> {
  await node.stop();
  begin({ schema: node.schema, log: node.log });
}

/** Waits until the tables reflect the current declarations of all kinds. */
const shown = (): Promise<boolean> =>
  eventually('the kinds are shown', () => node.projections.shows(kinds.now, patienceMs));

function put(name: string, more: object = {}, partition = 1, key = `eu/${name}`): void {
  const value = { region: 'eu', pool: name, size: 1, ...more };
  const about = { type: 'GpuPoolChanged', kind: 'gpu-pool', namespace: 'prod' };
  node.log.append(asPartitionId(partition), { ...about, key, value });
  node.catchUp();
}

function remove(name: string, partition = 1): void {
  const about = { type: 'GpuPoolDeleted', kind: 'gpu-pool', namespace: 'prod' };
  node.log.append(asPartitionId(partition), { ...about, key: `eu/${name}`, value: null });
}

const pools = async (
  params: Readonly<Record<string, unknown>> = {},
  consistency: ReadConsistencyLevel = 'linearizable',
): Promise<unknown[]> => {
  const { items = [] } = await node.query('ListGpuPools', { params, consistency });
  return items.map(({ data }) => (data as { readonly pool: string }).pool);
};

/** Writes and lists resources, expecting no errors, until the returned function is called. */
function others(): () => Promise<void> {
  let isOver = false;
  const working = (async () => {
    for (let round = 1; !isOver; round += 1) {
      node.work(round, 20);
      const { items } = await node.query('ListResources', { consistency: 'linearizable' });
      expect(items).not.toHaveLength(0);
      await pause(1);
    }
  })();
  // The caller awaits the promise later. Avoid an unhandled rejection until then.
  working.catch(() => undefined);
  return () => {
    isOver = true;
    return working;
  };
}

const left = (): Promise<object[]> =>
  node.sql(`SELECT relname FROM pg_class WHERE relname ~ '^gpu_pool' AND relkind IN ('r', 'v')
    UNION ALL SELECT projection FROM projection_version WHERE projection = 'gpu_pool'
    UNION ALL SELECT projection FROM projection_checkpoint WHERE projection = 'gpu_pool'
    UNION ALL SELECT projection FROM projection_job WHERE projection = 'gpu_pool'`);

describe('a kind that is applied', () => {
  it('gets its table without disturbing the tables that are in use', async () => {
    kinds = new KnownKinds();
    begin();
    await node.settled();
    const ended = others();
    await pause(20);
    apply(pool);
    await shown();
    for (const name of ['a', 'b', 'c']) put(name, { node: `n-${name}` }, 2);
    expect(await pools()).toEqual(['a', 'b', 'c']);
    expect(await pools({ node: 'n-b' })).toEqual(['b']);
    apply(pool, rack);
    await shown();
    await ended();
    await node.proven();
    expect(node.troubles).toEqual([]);
    // Nothing had to be replayed, because the new kind had no earlier records.
    await eventually('the job has saved its progress', async () => {
      const jobs = await node.sql(`SELECT FROM projection_job WHERE version = 1 AND done > 0`);
      return jobs.length > 0;
    });
    const changes = await node.sql(`SELECT record_id FROM history WHERE kind = 'gpu-pool'`);
    expect(changes).toHaveLength(3);
  });

  it('gets a table with its existing records when a node starts', async () => {
    kinds = new KnownKinds();
    apply(pool);
    begin({ held: 50 });
    put('a');
    node.work(1, 500);
    put('b', {}, 3);
    await node.proven();
    expect(await pools()).toEqual(['a', 'b']);
    await beginAgain();
    put('c');
    expect(await eventually('a list', () => pools())).toEqual(['a', 'b', 'c']);
    expect(node.status('gpu_pool')).toMatchObject({ version: 1, state: 'live' });
  });

  it('also gets a table when it is compiled into the application', async () => {
    const { registry } = compileKinds([pool as TypeScriptKind]);
    kinds = new KnownKinds(registry);
    begin();
    put('a');
    await node.proven();
    expect(await pools()).toEqual(['a']);
  });

  it('gets its table on a node that is still opening its database', async () => {
    kinds = new KnownKinds();
    apply(pool);
    begin();
    expect(await node.projections.shows(kinds.now, patienceMs)).toBe(true);
    expect(await pools()).toEqual([]);
  });

  it('is reported as unavailable until the database is back', async () => {
    kinds = new KnownKinds();
    begin();
    await node.settled();
    await postgres.stop();
    node.work(1, 10);
    await node.becomes('resource', { state: 'waiting' });
    apply(pool);
    expect(await node.projections.shows(kinds.now, patienceMs)).toBe(false);
    await expect(pools()).rejects.toMatchObject({ code: 'RESTORING' });
    put('a');
    await postgres.startAgain();
    await shown();
    expect(await pools()).toEqual(['a']);
    await node.proven();
  });
});

describe('a kind that changes', () => {
  const lacks = 'the live tables have no column model yet; new tables are being built';
  const grown = {
    ...pool,
    fields: { ...pool.fields, model: { type: 'text', optional: true }, tags: { type: 'list' } },
    indexes: ['node', 'model', 'tags', ['node', 'size']],
  };

  it('can be listed throughout, with new fields and indexes as soon as they are built', async () => {
    kinds = new KnownKinds();
    apply(pool);
    begin();
    for (let at = 0; at < 300; at += 1) put(`p-${at}`, {}, 1 + (at % 3));
    await node.settled();
    await node.sql('CREATE VIEW mine AS SELECT pool FROM gpu_pool');
    const ended = others();
    const release = await holdBuilding();
    apply(grown);
    // The query catalog knows the new column before the view has it.
    const early = pools({ model: 'x' }).catch((error: MetadError) => error.code);
    expect([[], 'RESTORING']).toContainEqual(await early);
    await eventually('the column is shown', async () => (await pools({ model: 'x' })).length === 0);
    expect(await pools()).toHaveLength(300);
    put('plain');
    expect(await pools()).toHaveLength(301);
    // The current table cannot store this record, so a linearizable list waits for the new table.
    put('new', { model: 'x', tags: ['t'] });
    const newest = pools();
    await node.becomes('gpu_pool', { state: 'detached' });
    expect(await pools({}, 'any')).toHaveLength(301);
    await release();
    expect(await newest).toHaveLength(302);
    await shown();
    expect(await pools({ model: 'x', tag: 't' })).toEqual(['new']);
    expect(await pools()).toHaveLength(302);
    await ended();
    expect(node.status('gpu_pool')).toMatchObject({ version: 2 });
    expect(await node.sql('SELECT count(*)::int AS n FROM mine')).toEqual([{ n: 302 }]);
    expect(node.troubles).toEqual([
      'projection gpu_pool failed on GpuPoolChanged of eu/new: ' + lacks,
    ]);
    await node.proven();
  });

  it('keeps its rebuild while the node retries to open its tables', async () => {
    kinds = new KnownKinds();
    apply(pool);
    begin();
    put('a');
    await node.proven();
    // Opening the tables with the new declaration marks the previous version as outdated. The trigger
    // rejects that until a job has begun, and then twice more.
    await node.finished(await node.projections.jobs.rebuild('gpu_pool', fromLog));
    await node.sql(`DELETE FROM projection_job; CREATE SEQUENCE attempts;
      CREATE FUNCTION fail_to_open() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF NOT EXISTS (SELECT FROM projection_job) OR nextval('attempts') <= 2
        THEN RAISE lock_not_available; END IF;
        RETURN NEW;
      END $$;
      CREATE TRIGGER failing BEFORE UPDATE ON projection_version
        FOR EACH ROW WHEN (NEW.state = 'outdated') EXECUTE FUNCTION fail_to_open()`);
    const release = await holdBuilding();
    apply(grown);
    await eventually('the tables are open', async () => {
      return (await node.sql('SELECT FROM attempts WHERE last_value > 2')).length > 0;
    });
    await release();
    put('b', { model: 'x' });
    await shown();
    expect(await pools({ model: 'x' })).toEqual(['b']);
    await node.proven();
    const rebuilds = (await node.projections.jobs.list()).filter(({ kind }) => kind === 'rebuild');
    expect(rebuilds).toMatchObject([{ state: 'done', options: { source: 'snapshot' } }]);
  });

  it('is updated on a node that was down during the change', async () => {
    kinds = new KnownKinds();
    apply(pool);
    begin();
    put('a');
    await node.settled();
    await node.stop();
    apply(grown);
    begin({ schema: node.schema, log: node.log });
    put('b', { model: 'x' });
    await shown();
    expect(await pools({ model: 'x' })).toEqual(['b']);
    await node.proven();
  });

  it('keeps its table when the change does not affect the columns', async () => {
    kinds = new KnownKinds();
    apply(pool);
    begin();
    put('a');
    await node.settled();
    apply({ ...pool, about: 'Pools', fields: { ...pool.fields, size: { type: 'integer' } } });
    await shown();
    put('b', { size: 2 ** 40 });
    expect(await pools()).toEqual(['a', 'b']);
    expect(node.status('gpu_pool')).toMatchObject({ version: 1 });
  });
});

describe('a kind that is removed', () => {
  const another = {
    ...pool,
    key: ['pool'],
    fields: { size: { type: 'text' }, region: { type: 'integer', optional: true } },
    indexes: [],
  };

  it('leaves only its history, and a new kind with the same name starts empty', async () => {
    kinds = new KnownKinds();
    apply(pool, rack);
    begin();
    put('a');
    await node.settled();
    await node.sql('CREATE VIEW mine AS SELECT pool FROM gpu_pool');
    const ended = others();
    remove('a');
    node.catchUp();
    apply(rack);
    await shown();
    expect(await left()).toEqual([]);
    expect(await node.sql(`SELECT FROM history WHERE kind = 'gpu-pool'`)).toHaveLength(2);
    apply(rack, another);
    await shown();
    put('z', { region: 7, size: 'big' }, 1, 'z');
    expect(await pools()).toEqual(['z']);
    await ended();
    await node.proven();
  });

  it('is not served by a node that was down while a new kind took its name', async () => {
    kinds = new KnownKinds();
    apply(pool);
    begin();
    put('a');
    put('b', {}, 2);
    await node.settled();
    await node.stop();
    apply();
    apply(another);
    const { log, schema } = node;
    begin({ schema, log });
    await node.becomes('resource', { state: 'live' });
    // The node has not yet applied the changes that were made while it was down.
    remove('a');
    remove('b', 2);
    await expect(pools()).rejects.toMatchObject({ code: 'RESTORING' });
    put('z', { region: 7, size: 'big' }, 1, 'z');
    await shown();
    expect(await pools()).toEqual(['z']);
    await node.proven();
    const changes = await log.read(asPartitionId(1), asLogIndex(0), 10);
    expect(changes).toHaveLength(3);
  });

  it.each([
    ['no job', null],
    ['a rebuild', () => node.projections.jobs.rebuild('gpu_pool', fromLog)],
    ['a verification', () => node.projections.jobs.verify('gpu_pool')],
  ])(
    'leaves the other tables open on a node that learns of it late, during %s',
    async (_, startJob) => {
      const kindsOfPeer = (kinds = new KnownKinds());
      apply(pool, rack);
      kinds = new KnownKinds();
      apply(pool, rack);
      begin();
      put('a');
      await node.settled();
      const { schema, log, leaderOf, projections } = node;
      const { session } = projections;
      const options = { url: postgres.url, schema, log, leaderOf };
      const ended = others();
      const findTable = async () => (await node.sql(`SELECT to_regclass('gpu_pool')::oid`))[0];
      const dropped = await findTable();
      await eventually('the first build ends', () => !projections.jobs.isBusy('gpu_pool'));
      const job = await startJob?.();
      if (job) await projections.jobs.pause(job.jobId);
      const applied = [kindsOfPeer.now.find('rack')];
      kindsOfPeer.learn({ kinds: { generation: 2, applied } });
      const peer = new ProjectedNode({ ...options, node: 'n2', kinds: kindsOfPeer });
      try {
        await eventually('the peer shows the removal', () =>
          peer.projections.shows(kindsOfPeer.now, patienceMs),
        );
      } finally {
        await peer.stop();
      }
      // The periodic save of the job's progress may already have found it deleted, and ended it.
      const ignoreEnded = (error) => expect(error).toMatchObject({ code: 'NOT_FOUND' });
      if (job) await projections.jobs.resume(job.jobId).catch(ignoreEnded);
      // The node cannot tell the removal from a loss of the table, so it builds the table again.
      await eventually('the table is back', async () => (await pools()).length === 1);
      expect(await findTable()).not.toEqual(dropped);
      expect(await projections.jobs.list()).not.toContainEqual(
        expect.objectContaining({ jobId: job?.jobId }),
      );
      apply(rack);
      await shown();
      await ended();
      expect(await left()).toEqual([]);
      expect(projections.session === session).toBe(true);
      await node.proven();
    },
  );

  it('keeps its table until the node knows that the kind was removed', async () => {
    kinds = new KnownKinds();
    apply(rack);
    apply(rack, pool);
    begin();
    put('a');
    await node.settled();
    await node.stop();
    const { applied, generation } = kinds.now;
    kinds = new KnownKinds();
    apply(rack);
    begin({ schema: node.schema, log: node.log });
    await node.settled();
    expect(await left()).not.toEqual([]);
    kinds.learn({ kinds: { applied, generation } });
    await shown();
    put('b');
    expect(await pools()).toEqual(['a', 'b']);
    expect(node.status('gpu_pool')).toMatchObject({ version: 1 });
  });
});

/** Blocks the activation of new tables, as a query that holds a lock on the view would. */
async function holdBuilding(): Promise<() => Promise<unknown>> {
  await node.sql(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN RAISE EXCEPTION 'held' USING ERRCODE = 'lock_not_available'; END $$`);
  await node.sql(`CREATE TRIGGER held BEFORE UPDATE ON projection_version
    FOR EACH ROW WHEN (NEW.state = 'live') EXECUTE FUNCTION refuse()`);
  return () => node.sql('DROP TRIGGER held ON projection_version');
}
