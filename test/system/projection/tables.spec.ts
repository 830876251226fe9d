import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { defineKind, type KindDeclaration } from '@metad/kinds';
import {
  createProjectionVersion,
  openLiveProjectionVersions,
  getProjectionDefinition,
  ProjectionVersion,
  upsertStatement,
  type ProjectionDefinition,
} from '@metad/projection';
import { activateProjectionVersion } from '../../../libs/projection/src/rebuild/version-catalog.js';
import {
  canonicalRowText,
  parseRowText,
  rowTextSql,
} from '../../../libs/projection/src/table/row-text.js';
import { createTableStatements } from '../../../libs/projection/src/table/table-definition.js';
import { encodeCopyRow } from '../../../libs/projection/src/table/table-shape.js';
import { createKindProjectionClass } from '../../../libs/kinds/src/projections/projection.js';
import { openTestProjections } from '../../fixtures/projection/projection-schema.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

let postgres: TestDatabase;
let model: Awaited<ReturnType<typeof openTestProjections>>;

beforeAll(async () => {
  postgres = await openTestDatabase();
  model = await openTestProjections(postgres.url);
});
afterAll(async () => {
  await model.close();
  await postgres.close();
});

const rack = defineKind({
  kind: 'gpu-rack',
  about: "Each site's racks",
  key: ['site', 'rackId'],
  partitionKey: 'racks/{site}',
  fields: {
    size: { type: 'integer', min: 0, max: 48 },
    labels: { type: 'labels', index: true },
  },
  commands: {},
  events: { GpuRackPut: 'put' },
});

const definitionOf = (kind: KindDeclaration): ProjectionDefinition =>
  getProjectionDefinition(new (createKindProjectionClass(kind))()) as ProjectionDefinition;

/** Opens the kind's tables. Returns the live version and the type of its problem, if any. */
async function open(kind: KindDeclaration): Promise<readonly unknown[]> {
  const [version] = await openLiveProjectionVersions(model.database, [definitionOf(kind)]);
  return [version?.version, version?.fault?.kind ?? null];
}

/** Returns the columns of the view, with their types and comments. */
const columns = async (): Promise<Record<string, string>> =>
  Object.fromEntries(
    (
      await model.queries.query<{ name: string; text: string }[]>(
        `SELECT attname AS name, concat_ws(' ', format_type(atttypid, atttypmod),
            (SELECT 'C' FROM pg_collation c WHERE c.oid = attcollation AND collname = 'C'),
            '-- ' || col_description(attrelid, attnum)) AS text
          FROM pg_attribute WHERE attrelid = 'gpu_rack'::regclass AND attnum > 0`,
      )
    ).map(({ name, text }) => [name, text]),
  );

const indexes = async (table: string): Promise<string[]> =>
  (
    await model.queries.query<{ text: string }[]>(
      `SELECT substring(indexdef FROM 'USING .*') AS text FROM pg_indexes
        WHERE tablename = $1 ORDER BY text`,
      [table],
    )
  ).map(({ text }) => text);

describe('the tables of a kind', () => {
  it('are derived from its declaration', async () => {
    expect(await open(rack)).toEqual([1, null]);
    expect(await columns()).toMatchObject({
      namespace: 'text C -- Unit of authorization and quota',
      site: 'text C',
      rack_id: 'text C',
      size: 'bigint',
      labels: 'jsonb',
      updated_at:
        'timestamp with time zone -- Timestamp of the log entry that last changed the record',
      partition: 'integer -- Partition whose log the row comes from',
    });
    expect(await indexes('gpu_rack_v1')).toEqual([
      'USING btree (namespace, site, rack_id)',
      'USING btree (site, namespace, rack_id)',
      `USING gin (labels jsonb_path_ops) WHERE (labels <> '{}'::jsonb)`,
      'USING gin (labels)',
    ]);
    const [about] = await model.queries.query<object[]>(
      `SELECT obj_description('gpu_rack'::regclass) AS view,
        obj_description('gpu_rack_v1'::regclass) AS table`,
    );
    expect(about).toEqual({ view: rack.about, table: rack.about });
  });

  it('stay in use when a field is added, until new tables replace them', async () => {
    const about = 'Class of its power supply';
    const tier = { type: 'text', optional: true, index: true, about } as const;
    const grown = { ...rack, fields: { ...rack.fields, tier } };
    await model.queries.query('CREATE VIEW sites AS SELECT site FROM gpu_rack');
    expect(await open(rack)).toEqual([1, null]);
    expect(await open(grown)).toEqual([1, 'outdated']);
    const shown = { tier: 'text C -- Class of its power supply' };
    expect(await columns()).toMatchObject(shown);
    const definition = definitionOf(grown);
    const version = await model.database.transaction((session) =>
      createProjectionVersion(session, definition, 'log'),
    );
    const built = new ProjectionVersion(definition, version);
    await activateProjectionVersion(model.database, built, async () => undefined);
    expect(await open(grown)).toEqual([2, null]);
    expect(await columns()).toMatchObject(shown);
    expect(await indexes('gpu_rack_v2')).toContain(
      'USING btree (tier, namespace, site, rack_id) WHERE (tier IS NOT NULL)',
    );
    const states = await model.queries.query<
      object[]
    >(`SELECT version, state FROM projection_version
      WHERE projection = 'gpu_rack' ORDER BY version`);
    expect(states).toEqual([
      { version: 1, state: 'previous' },
      { version: 2, state: 'live' },
    ]);
  });
});

describe('the text of a stored row', () => {
  const texts = ['', '\\N', 'a\tb\r\n\\t\\', '": é😀'];
  const values = {
    json: ['null', '{"aa":[1e+21,1e-7],"b":{}}', JSON.stringify(texts)],
    text: texts,
    integer: [0, -(2 ** 31)],
    bigint: [Number.MAX_SAFE_INTEGER, -1],
    textArray: ['[]', JSON.stringify(texts)],
    boolean: [true, false],
    timestamp: [0, -1, 253_402_300_799_999],
    sum: ['-123456789012345678901234567890'],
    number: [0.1 + 0.2, 1e-7, 1e20, 1e21],
  };

  it('equals the written row for every type, with more columns than a function has arguments', async () => {
    const types = Array(12).fill(Object.keys(values)).flat();
    const all = ['integer', ...types].map((type, at) => ({
      name: `c${at}`,
      type,
      optional: at > 0,
    }));
    const shape = {
      name: 'wide',
      about: 'Wide rows',
      keyColumns: 1,
      writes: 'upsert',
      filters: [],
      columns: all,
    };
    const written = [0, 1, 2, 3, 4].map((at) => [
      at,
      ...types.map((type) => values[type][at] ?? null),
    ]);
    const { database } = model;
    for (const text of (await createTableStatements(shape, 1)).table) await database.run({ text });
    await database.run(
      upsertStatement(
        { name: 'wide_v1', shape },
        written.map((row) => ({ partition: 1, row })),
      ),
    );
    const { rows } = await database.run({
      text: `SELECT ${rowTextSql(all)} AS text FROM wide_v1 ORDER BY c0`,
    });
    expect(rows.map(({ text }) => parseRowText(all, text))).toEqual(written);
    expect(rows.map(({ text }) => canonicalRowText(all, text))).toEqual(written.map(encodeCopyRow));
  });
});
