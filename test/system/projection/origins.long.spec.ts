import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import pg from 'pg';
import { CHANGES_WITH_ORIGINS } from '../../../libs/kinds/src/queries/search/origin-columns.js';
import { followFeatureLevel } from '../../../src/projection/history/stored-origin.js';
import { generateSchemaSetupScript } from '../../../src/projection/schema/schema-script.js';
import { eventually } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { AppliedLog, placed } from '../../fixtures/projection/applied-log.js';
import { fromLog, ProjectedNode } from '../../fixtures/projection/projected-node.js';
import { allDefinitions, schemaName } from '../../fixtures/projection/projection-schema.js';
import { execute } from '../../fixtures/test-database.js';

const one = asPartitionId(1);
const linearizable = { consistency: 'linearizable' } as const;
const intent = { command: 'MoveTenant', event: 'TenantMoved', input: { to: 'a "b"\t\\ é' } };
const origin = { intent, correlationId: 'request-1', causationId: 'event-1' };
const moved = (cell = 'eu-2') => ({ ...placed('acme', cell), origin });

let postgres: OwnPostgres;
let node: ProjectedNode;
let level: number;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
  await execute(postgres.url, `CREATE ROLE metad_node LOGIN PASSWORD 'secret'`);
});
afterAll(() => postgres.close());
beforeEach(() => void (level = 9));
afterEach(() => node.dispose());

function logOf(...edits): AppliedLog {
  const log = new AppliedLog([one]);
  for (const edit of [placed('acme', 'eu-1'), ...edits]) log.append(one, edit);
  return log;
}

async function begin(options = {}, definitions = allDefinitions()): Promise<void> {
  const { url } = postgres;
  definitions = followFeatureLevel(definitions, () => level);
  node = new ProjectedNode({ url, server: url, log: logOf(), definitions, ...options });
  await node.settled();
}

function append(...edits): void {
  node.log.append(one, ...edits);
  node.catchUp();
}

const isWide = async (): Promise<boolean> =>
  (
    await node.sql(
      `SELECT FROM pg_attribute WHERE attrelid = 'change'::regclass AND attname = 'intent'`,
    )
  ).length > 0;

const historyOf = async (id = 'acme') =>
  (await node.query('GetHistory', { params: { kind: 'tenant', id }, ...linearizable })).items;

const rebuild = async () =>
  expect(
    await node.finished(await node.projections.jobs.rebuild('history', fromLog)),
  ).toMatchObject({ state: 'done' });

const addBarriers = () =>
  execute(
    postgres.url,
    ['change', 'history']
      .map((view) => `ALTER VIEW ${node.schema}.${view} SET (security_barrier)`)
      .join(';'),
  );

const listBarriers = async () =>
  (
    await node.sql(`SELECT relname FROM pg_class WHERE 'security_barrier=true' = ANY (reloptions)
      AND relnamespace = current_schema()::regnamespace ORDER BY 1`)
  ).map(({ relname }) => relname);

/** Keeps the view `change` in use by queries of which one always has over half a second left. */
async function duringOverlappingQueries(work: () => Promise<unknown>): Promise<void> {
  let isDone = false;
  const read = `SELECT pg_sleep(1.2) FROM (SELECT count(*) FROM ${node.schema}.change) c`;
  const readers = [0, 400, 800].map(async (delayMs) => {
    await sleep(delayMs);
    // Queries that have waited for a lock together must not stay in step.
    while (!isDone) await execute(postgres.url, read.replace('1.2', `${1.2 + delayMs / 2_000}`));
  });
  try {
    await sleep(800);
    await work();
  } finally {
    isDone = true;
    await Promise.all(readers);
  }
}

describe('the views of the history', () => {
  it('stay narrow below level 10, and widen at that level under a view of a user', async () => {
    await begin();
    await node.sql('CREATE VIEW report AS SELECT * FROM change');
    await addBarriers();
    await rebuild();
    expect(await isWide()).toBe(false);
    const [before, rows] = [await historyOf(), await node.sql('TABLE report')];
    level = 10;
    await eventually('the views are wide', isWide);
    expect([await historyOf(), await node.sql('TABLE report')]).toEqual([before, rows]);
    expect(await listBarriers()).toEqual(['change', 'history']);
    const { report } = await node.finished(await node.projections.jobs.verify('history'));
    expect(report.verification).toMatchObject({ equal: true });
  });

  it('widen although short queries on them overlap', async () => {
    await begin();
    await duringOverlappingQueries(async () => {
      append(moved());
      await eventually('the views are wide', isWide);
    });
    await node.proven();
    expect((await historyOf())[1]).toMatchObject(origin);
  });

  it('widen before the first origin, even if the node has not learnt of the level', async () => {
    await begin();
    await historyOf();
    append(moved());
    append({ ...placed('acme', 'eu-3'), data: { text: 'a\0b' }, origin: { cause: 'set' } });
    const { value } = moved();
    const shown = [
      { intent: null, cause: null, correlation_id: null, causation_id: null },
      { intent, cause: null, correlation_id: 'request-1', causation_id: 'event-1', data: value },
      { intent: null, cause: 'set', correlation_id: null, data: { text: 'a\0b' } },
    ];
    for (const step of [async () => undefined, rebuild]) {
      await step();
      const items = await historyOf();
      expect(items).toMatchObject([{}, { ...origin, data: value }, { cause: 'set' }]);
      expect(Object.keys(items[0])).not.toContain('intent');
      for (const view of ['change', 'history'])
        expect(await node.sql(`SELECT * FROM ${view} ORDER BY version`)).toMatchObject(shown);
      expect(await node.sql(`SELECT cell FROM tenant_as_of('infinity')`)).toEqual([
        { cell: 'eu-3' },
      ]);
      await node.proven();
    }
  });

  it.each([9, 10])('are read with their origins by their own plan at level %i', async (given) => {
    level = given;
    await begin();
    const planOf = (from) =>
      node.sql(`EXPLAIN (COSTS OFF) SELECT version FROM ${from} c WHERE command_id = 'c-1-1'`);
    expect(await planOf(CHANGES_WITH_ORIGINS)).toEqual(await planOf('change'));
  });

  it('take no data of an event for an origin', async () => {
    level = 10;
    await begin();
    const lookalikes = [{ 0: 'metad origin', 1: { intent } }, { a: ['metad origin', { intent }] }];
    for (const data of lookalikes) append({ ...placed('acme', 'eu-2'), data });
    await node.settled();
    expect(
      await node.sql('SELECT data, intent FROM change WHERE version > 1 ORDER BY version'),
    ).toEqual(lookalikes.map((data) => ({ data, intent: null })));
  });

  it('give ChangedSince and BatchesSince the origin of the last change', async () => {
    await begin();
    const params = { since: '2020-01-01T00:00:00Z' };
    const list = async (name, more = {}) =>
      (await node.query(name, { params: { ...params, ...more }, ...linearizable })).items;
    const appendBatch = (...edits) => {
      Object.assign(node.log.append(one, ...edits), { command: 'Batch', actor: 'other' });
      node.catchUp();
    };
    appendBatch(placed('a', 'eu-1'), placed('b', 'eu-1'));
    expect(await list('BatchesSince')).toHaveLength(1);
    expect(await list('ChangedSince')).toHaveLength(3);
    appendBatch(placed('acme', 'eu-9'), moved(), placed('b', 'eu-2'));
    const at = expect.any(String);
    expect((await list('BatchesSince'))[1].changes).toEqual([
      { kind: 'tenant', id: 'acme', version: 3, at, ...origin },
      { kind: 'tenant', id: 'b', version: 2, at },
    ]);
    expect(await list('ChangedSince', { actor: 'scheduler' })).toMatchObject([
      { id: 'acme', last: origin, other: origin },
    ]);
  });

  it('stop only the history while a long transaction has read them', async () => {
    await begin();
    const reader = new pg.Client(postgres.url);
    await reader.connect();
    try {
      await reader.query(`BEGIN; SELECT FROM ${node.schema}.change`);
      append(moved());
      const { reason } = await node.becomes('history', { state: 'waiting' });
      expect(reason).toContain(
        `must gain columns, but an open transaction has read them in database session ${reader.processID} `,
      );
      const { items } = await node.query('ListTenants', linearizable);
      expect(items).toMatchObject([{ data: { cell: 'eu-2' } }]);
      expect(await node.sql('SELECT FROM change')).toHaveLength(1);
    } finally {
      await reader.end();
    }
    await node.proven();
    expect((await historyOf())[1]).toMatchObject(origin);
  });
});

describe('a restore', () => {
  async function restore(log: AppliedLog): Promise<void> {
    await node.stop();
    const { url } = postgres;
    node = new ProjectedNode({
      url,
      schema: node.schema,
      log,
      incarnation: 'new',
      former: ['abc'],
    });
    await eventually('only tables of the new incarnation are live', async () => {
      return (await node.sql(`SELECT FROM checkpoint WHERE incarnation <> 'new'`)).length === 0;
    });
    await node.proven();
  }

  it('widens the views when it switches to a table with origins', async () => {
    await begin();
    await node.sql('CREATE VIEW report AS SELECT data FROM change ORDER BY version');
    await restore(logOf(moved()));
    expect((await node.sql('TABLE report'))[1]).toEqual({ data: moved().value });
    expect((await historyOf())[1]).toMatchObject(origin);
  });

  it('retains the lost rows with their plain data and their origins', async () => {
    await begin({
      log: logOf(moved(), { ...moved('eu-3'), data: { a: 1 } }, placed('acme', 'eu-4')),
    });
    await restore(logOf());
    const columns = 'data, intent, correlation_id';
    expect(await node.sql(`SELECT ${columns} FROM history__retained ORDER BY version`)).toEqual([
      { data: null, intent, correlation_id: 'request-1' },
      { data: { a: 1 }, intent, correlation_id: 'request-1' },
      { data: null, intent: null, correlation_id: null },
    ]);
  });
});

it("names the owner's script if the role owns no views, and continues after it", async () => {
  const options = { schema: schemaName(), role: 'metad_node' };
  await execute(postgres.url, await generateSchemaSetupScript(allDefinitions(), options));
  const url = Object.assign(new URL(postgres.url), { username: 'metad_node', password: 'secret' });
  await begin({ url: url.href, schema: options.schema });
  const hint = expect.stringContaining('`metad schema print --upgrade --level 10`');
  level = 10;
  expect(await eventually('a warning', () => node.status('history').viewWait)).toEqual(hint);
  append(moved());
  expect(await node.becomes('history', { state: 'halted' })).toMatchObject({ reason: hint });

  const upgrade = async (definitions) => {
    const atLevel = followFeatureLevel(definitions, () => 10);
    return execute(
      postgres.url,
      await generateSchemaSetupScript(atLevel, { ...options, upgrade: true }),
    );
  };
  const revised = allDefinitions().map((definition) => ({
    ...definition,
    tables: definition.tables.map((table) => ({ ...table, revision: 99 })),
  }));
  await expect(upgrade(revised)).rejects.toThrow('has another declaration');
  await addBarriers();
  await duringOverlappingQueries(() => upgrade(allDefinitions()));
  await upgrade(allDefinitions());
  expect(await listBarriers()).toEqual(['change', 'history']);
  await node.proven();
  expect(node.status('history').viewWait).toBeUndefined();
  expect((await historyOf())[1]).toMatchObject(origin);
});
