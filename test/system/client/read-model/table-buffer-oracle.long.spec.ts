// The buffer must behave as TypeORM's own repository does, on tables that TypeORM itself has created.

import { inspect } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { EntitySchema, type DataSource, type EntityManager } from 'typeorm';
import { TableBuffer, type Tables } from '../../../../libs/client/src/read-model/tables/index.js';
import { RowCodec } from '../../../../libs/client/src/read-model/tables/row-codec.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';
import { connect, createTables, newSchema, runBatch } from './table-fixture.js';

const SETTINGS = `SET TIME ZONE 'Asia/Kolkata'; SET synchronous_commit = off`;

let database: TestDatabase;
let source: DataSource;

beforeAll(async () => {
  database = await openTestDatabase();
  source = await connect(database.url);
  await source.query(SETTINGS);
});

afterAll(async () => {
  await source?.destroy();
  await database?.close();
});

/** Unlike `toEqual`, the text shows the order of keys. */
const format = (value: unknown): string =>
  inspect(value, { depth: null, maxStringLength: null, breakLength: Infinity });

function repositoryTables(manager: EntityManager): Tables {
  let done: Promise<unknown> = Promise.resolve();
  const inOrder = (work: () => Promise<any>): Promise<any> => {
    done = done.then(work);
    done.catch(() => {});
    return done;
  };
  const keyOf = (entity, row) => manager.connection.getMetadata(entity).getEntityIdMap(row)!;
  // The stored key may be rounded, so only the database can tell which row a put replaces.
  const put = async (entity, row) => {
    const { columns, primaryColumns } = manager.connection.getMetadata(entity);
    const names = (listed) => listed.filter((c) => !c.asExpression).map((c) => c.databaseName);
    const insert = manager.createQueryBuilder().insert().into(entity).values(row);
    await insert.orUpdate(names(columns), names(primaryColumns)).updateEntity(false).execute();
  };
  return {
    get: (entity, key) => inOrder(() => manager.findOneBy<any>(entity, keyOf(entity, key))),
    put: (entity, row) => void inOrder(() => put(entity, row)),
    delete: (entity, key) => void inOrder(() => manager.delete<any>(entity, keyOf(entity, key))),
    manager: () => inOrder(async () => manager),
  };
}

type Step = (tables: Tables, call: { manager?: EntityManager }) => unknown;
interface Batch {
  steps: Step[];
  writesAtOnce: boolean;
}

/** Gives a step the description that a counterexample shows. */
const step = (name: string, value: unknown, run: Step): Step =>
  Object.assign(run, { [fc.toStringMethod]: () => `${name} ${format(value)}` });
const put = (entity, row) => step('put', row, (tables) => tables.put(entity, row));
const get = (entity, key) => step('get', key, (tables) => tables.get(entity, key));
const remove = (entity, key) => step('delete', key, (tables) => tables.delete(entity, key));

async function openOracle(entities: EntitySchema<any>[]) {
  const schema = newSchema();
  await source.query(`CREATE SCHEMA ${schema}`);
  const oracle = await connect(database.url, { entities, schema, synchronize: true });
  await oracle.query(SETTINGS);
  return { oracle, schema };
}

/** Runs random batches on both, and compares every result, every failure and the final rows. */
async function checkAgainstRepository(
  entities: EntitySchema<any>[],
  steps: fc.Arbitrary<Step[]>,
  numRuns: number,
): Promise<void> {
  const tables = await createTables(source, entities);
  const { oracle, schema } = await openOracle(entities);
  const paths = oracle.entityMetadatas.map(({ tableName }) => `${schema}."${tableName}"`);
  const batch = fc.record<Batch>({ steps, writesAtOnce: fc.nat(4).map((n) => n === 4) });
  const runs = fc.record({
    batches: fc.array(batch, { minLength: 1, maxLength: 4 }),
    bytesMax: fc.constantFrom(undefined, 600, 0),
    isMarkedEmpty: fc.boolean(),
  });
  const play = async (target: Tables, { steps }: Batch): Promise<string[]> => {
    const call = {};
    const results: string[] = [];
    for (const run of steps) {
      results.push(format(await run(target, call)));
      if (target instanceof TableBuffer && target.isFull) await target.flush();
    }
    return results;
  };
  const rejected = (error: any): string => {
    // Only the database's errors about values and constraints are expected.
    if (!/^2[23]|^54/.test(error.code)) throw error;
    return 'rejected';
  };
  const rowsOf = async (from: DataSource): Promise<string[]> => {
    const rows: string[] = [];
    for (const entity of entities) rows.push(...(await from.manager.find(entity)).map(format));
    return rows.sort();
  };
  const property = fc.asyncProperty(runs, async ({ batches, bytesMax, isMarkedEmpty }) => {
    for (const path of paths) await oracle.query(`DELETE FROM ${path}`);
    for (const { path } of tables.definitions) await source.query(`DELETE FROM ${path}`);
    const buffer = new TableBuffer(tables, { bytesMax });
    if (isMarkedEmpty) buffer.markEmpty();
    for (const batch of batches) {
      const playOracle = async (manager: EntityManager): Promise<string[]> => {
        await manager.query(`SET LOCAL search_path = ${schema}`);
        const target = repositoryTables(manager);
        const results = await play(target, batch);
        await target.manager();
        return results;
      };
      const expected = await oracle.transaction(playOracle).catch(rejected);
      const playing = runBatch(tables, () => play(buffer, batch), buffer, batch.writesAtOnce);
      expect(await playing.catch(rejected)).toEqual(expected);
    }
    expect(await rowsOf(tables.dataSource)).toEqual(await rowsOf(oracle));
  });
  await fc.assert(property, { numRuns }).finally(() => oracle.destroy());
}

/** A wrong prediction is rare, so this compares many values at once, without any statement between. */
async function checkPredictions(Row: EntitySchema<any>, values: unknown[]): Promise<void> {
  const tables = await createTables(source, [Row]);
  const codec = new RowCodec(tables.definitions[0]!, tables.dataSource.driver);
  const rows = values
    .map((value, id) => ({ id, value }))
    .filter((row) => codec.encodeRow(row).isConverted);
  const predicted = await runBatch(tables, (buffer) => {
    for (const row of rows) buffer.put(Row, row);
    return Promise.all(rows.map(({ id }) => buffer.get(Row, { id })));
  });
  const { oracle } = await openOracle([Row]);
  try {
    await oracle.createQueryBuilder().insert().into(Row).values(rows).updateEntity(false).execute();
    const read = async (from: DataSource) =>
      (await from.manager.find(Row, { order: { id: 'ASC' } })).map(format);
    const expected = await read(oracle);
    expect(predicted.map(format)).toEqual(expected);
    expect(await read(tables.dataSource)).toEqual(expected);
  } finally {
    await oracle.destroy();
  }
}

const mostly = (usual: fc.Arbitrary<unknown>, ...rare: unknown[]): fc.Arbitrary<unknown> =>
  fc.oneof({ weight: 6, arbitrary: usual }, { weight: 1, arbitrary: fc.constantFrom(...rare) });

const characters = fc.constantFrom(...'aB 0,"\\{}\'\té😀\uffff', 'NULL');
const text = mostly(fc.string({ unit: characters, maxLength: 3 }), 'a\0', '\ud800', 'a      ', 7);
const decimal = mostly(
  fc.stringMatching(/^-?[0159]{1,3}(\.[04599]{1,4})?$/),
  ...[1.005, 1e-7, 1e21, 'NaN', '+1', '.5', '1.', ' 1', '1e2', 'one', '-0.001', 12n],
);
const integer = (bits: bigint) =>
  mostly(
    fc.integer({ min: -3, max: 3 }),
    ...[2n ** bits - 1n, 2n ** bits, -(2n ** bits), -(2n ** bits) - 1n].map(String),
    ...['007', '-0', '+1', ' 1', 1.5, -0, 2n],
  );
const float = mostly(
  fc.oneof(
    fc.double(),
    fc.float(),
    fc.integer({ min: -999999, max: 999999 }).map((n) => n / 1000),
  ),
  ...[0, '-0', '1.50', 1e15, 16777217, 5e-324],
);
const moment = mostly(
  fc.oneof(
    fc.date({ min: new Date('1850-01-01'), max: new Date('2100-01-01'), noInvalidDate: true }),
    fc.integer({ min: -30, max: 30 }).map((n) => new Date(Date.UTC(2000, 0, 1) + n * 50)),
  ),
  ...[new Date(0), new Date('0050-03-01'), new Date('-000044-03-15'), new Date('+012000-01-01')],
);
const uuid = mostly(
  fc.constantFrom('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'),
  ...['a0eebc999c0b4ef8bb6d6bb9bd380a11', '00000000-0000-0000-0000-000000000000', 'none'],
);
// After a key with a backslash, the JSON.parse of Node 24 misreads other keys that have an escape.
const hasBackslashInKey = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  Object.entries(value).some(([key, inner]) => key.includes('\\') || hasBackslashInKey(inner));
const json = mostly(
  fc
    .oneof(
      fc.jsonValue({ maxDepth: 2 }),
      fc.dictionary(fc.string({ unit: characters, maxLength: 2 }), fc.integer(), {
        noNullPrototype: true,
      }),
    )
    .filter((value) => !hasBackslashInKey(value)),
  ...[
    { a: '\0' },
    ['\udc00'],
    '\\u0000',
    { at: new Date(0), no: undefined },
    { 10: 1, 9: 2, b: 3 },
  ],
);
const labels = ['new', 'in use', 'a"b'];
const label = mostly(fc.constantFrom(...labels), 'unknown');
const bytes = fc.uint8Array({ maxLength: 2 }).map((array) => Buffer.from(array));
const arrayOf = (element: fc.Arbitrary<unknown>) =>
  mostly(fc.array(fc.option(element), { maxLength: 3 }), '{}', [[null], [null]]);
const cents = { to: (n) => (typeof n === 'number' ? n / 100 : n), from: (s) => s && s * 100 };

type Case = [name: string, column: object, values: fc.Arbitrary<unknown>];
const KEY_TYPES: Case[] = [
  ['text', { type: 'text' }, text],
  ['varchar(3)', { type: 'varchar', length: 3, collation: 'C' }, text],
  ['char(3)', { type: 'char', length: 3 }, text],
  ['smallint', { type: 'int2' }, integer(15n)],
  ['integer', { type: Number }, integer(31n)],
  ['bigint', { type: 'bigint' }, integer(63n)],
  ['numeric', { type: 'numeric' }, decimal],
  ['numeric(4,2)', { type: 'decimal', precision: 4, scale: 2 }, decimal],
  ['numeric(3)', { type: 'numeric', precision: 3 }, decimal],
  ['double precision', { type: 'float' }, float],
  ['real', { type: 'real' }, float],
  ['boolean', { type: Boolean }, fc.boolean()],
  ['uuid', { type: 'uuid' }, uuid],
  ['enum', { type: 'enum', enum: labels }, label],
  ['numeric enum', { type: 'enum', enum: [1, 2] }, mostly(fc.constantFrom(1, 2, '1'), 3)],
  ['timestamptz', { type: 'timestamptz' }, moment],
  ['timestamptz(0)', { type: 'timestamptz', precision: 0 }, moment],
  ['timestamp(1)', { type: 'timestamp', precision: 1 }, moment],
  ['date', { type: 'date' }, mostly(fc.stringMatching(/^202[34]-0[12]-(01|28|29)$/), '20240101')],
  ['time', { type: 'time' }, fc.constantFrom('01:02:03', '1:2:3', '24:00:00', '01:02:03.5')],
  ['bytea', { type: 'bytea' }, mostly(bytes, 'a', '\\x61')],
  ['inet', { type: 'inet' }, fc.constantFrom('10.0.0.1', '10.0.0.1/32', '::0:1', '::1')],
  ['interval', { type: 'interval' }, fc.constantFrom('1 day', '24 hours', '90 minutes')],
];
const OTHER_TYPES: Case[] = [
  ['char', { type: 'char' }, mostly(characters, '')],
  ['bool', { type: 'bool' }, mostly(fc.boolean(), 'yes', 0, 2)],
  ['bit(2)', { type: 'bit', length: 2 }, mostly(fc.constantFrom('01', '10'), '1', '101')],
  ['date from a Date', { type: 'date' }, moment],
  ['json', { type: 'json' }, json],
  ['jsonb', { type: 'jsonb' }, json],
  ['simple-json', { type: 'simple-json' }, json],
  ['simple-array', { type: 'simple-array' }, fc.array(text, { maxLength: 3 })],
  ['point', { type: 'point' }, fc.constantFrom('(1,2)', '1.50, 2')],
  ['text[]', { type: 'text', array: true, default: ['a', 'b'] }, arrayOf(text)],
  ['char(3)[]', { type: 'char', length: 3, array: true }, arrayOf(text)],
  ['integer[]', { type: 'int', array: true }, arrayOf(integer(31n))],
  ['numeric(4,2)[]', { type: 'numeric', precision: 4, scale: 2, array: true }, arrayOf(decimal)],
  ['enum[]', { type: 'enum', enum: labels, array: true }, arrayOf(label)],
  ['bytea[]', { type: 'bytea', array: true }, arrayOf(bytes)],
  ['timestamptz[]', { type: 'timestamptz', array: true }, arrayOf(moment)],
  ['a transformer', { type: 'numeric', precision: 9, scale: 1, transformer: cents }, fc.nat(9999)],
  ['a numeric default', { type: 'numeric', precision: 4, scale: 2, default: 1.5 }, decimal],
  // TypeORM 0.3.0 cannot create the oracle's table if this default has a quote; see tables.spec.ts.
  ['a jsonb default', { type: 'jsonb', default: { bb: 'b', a: 1 } }, json],
  [
    'an SQL default',
    { type: 'interval', default: () => `interval '36 hours'` },
    fc.constant('1 day'),
  ],
];

describe('a buffer gives the results of a repository', () => {
  it.each([...KEY_TYPES, ...OTHER_TYPES])('for values of %s', async (_, column, values) => {
    const columns = { id: { type: 'int', primary: true }, value: { ...column, nullable: true } };
    const Row = new EntitySchema<any>({ name: 'row', columns } as any);
    const value = mostly(values, null, undefined);
    const pairs = fc.array(fc.tuple(value, fc.boolean()), { minLength: 1, maxLength: 4 });
    const steps = pairs.map((listed) =>
      listed.flatMap(([value, isRead]) => [
        put(Row, { id: 1, value }),
        get(Row, { id: isRead ? 1 : 2 }),
      ]),
    );
    await checkAgainstRepository([Row], steps, 8);
    await checkPredictions(Row, fc.sample(value, 300));
  });

  it.each(KEY_TYPES)('for keys of %s', async (_, column, values) => {
    const columns = { id: { ...column, primary: true }, value: { type: 'int' } };
    const Row = new EntitySchema<any>({ name: 'row', columns } as any);
    const steps = fc.array(values, { minLength: 1, maxLength: 3 }).chain((ids) => {
      const key = fc.record({ id: fc.constantFrom(...ids) }, { noNullPrototype: true });
      const one = fc.oneof(
        fc.tuple(key, fc.nat(99)).map(([{ id }, value]) => put(Row, { id, value })),
        key.map((key) => get(Row, key)),
        key.map((key) => get(Row, key)),
        key.map((key) => remove(Row, key)),
      );
      return fc.array(one, { minLength: 4, maxLength: 10 });
    });
    await checkAgainstRepository([Row], steps, 10);
  });

  it('for any mix of calls and statements', async () => {
    const Address = new EntitySchema<any>({
      name: 'address',
      columns: { city: { type: 'varchar', length: 4, default: 'none' } },
    });
    const Bill = new EntitySchema<any>({
      name: 'bill',
      columns: {
        customer: { type: 'char', length: 2, primary: true, name: 'Customer Name' },
        month: { type: 'numeric', primary: true },
        amount: { type: 'int' },
      },
      embeddeds: { address: { schema: Address } },
    });
    const Meter = new EntitySchema<any>({
      name: 'meter',
      columns: { id: { type: 'int', primary: true }, amount: { type: 'int' } },
      checks: [{ expression: 'amount <> 13' }],
    });
    const Total = new EntitySchema<any>({
      name: 'total',
      columns: {
        id: { type: 'int', primary: true },
        amount: { type: 'int' },
        twice: { type: 'int', generatedType: 'STORED', asExpression: 'amount * 2' },
      },
    });
    const plain = { noNullPrototype: true };
    const billKey = fc.record(
      { customer: fc.constantFrom('a', 'a ', 'b'), month: fc.constantFrom('1', '1.0', 1, '1e0') },
      plain,
    );
    const idKey = fc.record({ id: fc.nat(1) }, plain);
    const target = fc.oneof(
      fc.tuple(fc.constant(Bill), billKey),
      fc.tuple(fc.constantFrom(Meter, Total), idKey),
    );
    const city = fc.nat(40).map((n) => (n === 40 ? 'too long' : [undefined, 'Oslo'][n % 2]));
    const amount = fc.nat(40);
    const increment = async (tables: Tables, entity, key) => {
      const { twice: _, ...row } = (await tables.get<any>(entity, key)) ?? { ...key, amount: 0 };
      tables.put(entity, { ...row, amount: row.amount + 1 });
    };
    const sql = fc.constantFrom(
      'UPDATE bill SET amount = amount + 100',
      'DELETE FROM meter WHERE id = 0',
      'INSERT INTO total (id, amount) VALUES (0, 5) ON CONFLICT DO NOTHING',
      'SELECT sum(amount) FROM (SELECT amount FROM bill UNION ALL SELECT amount FROM meter) t',
    );
    const keptManager = async (tables: Tables, call) => {
      // The repository's side runs its puts in the background, and must let them end.
      if (!(tables instanceof TableBuffer)) return tables.manager();
      return (call.manager ??= await tables.manager());
    };
    const one = fc.oneof(
      fc
        .tuple(target, amount, city)
        .map(([[entity, key], amount, city]) => put(entity, { ...key, amount, address: { city } })),
      target.map(([entity, key]) => get(entity, key)),
      target.map(([entity, key]) => remove(entity, key)),
      target.map(([entity, key]) => step('add', key, (tables) => increment(tables, entity, key))),
      fc.tuple(target, amount).map(([[entity, key], amount]) =>
        step('put between two gets', key, (tables) => {
          const before = tables.get(entity, key);
          tables.put(entity, { ...key, amount });
          return Promise.all([before, tables.get(entity, key)]);
        }),
      ),
      sql.map((sql) =>
        step('query', sql, async (tables, call) => (await keptManager(tables, call)).query(sql)),
      ),
      fc.constant(
        step('count', 'meter', async (tables, call) =>
          (await keptManager(tables, call)).getRepository(Meter).count(),
        ),
      ),
    );
    const steps = fc.array(one, { maxLength: 15, size: 'max' });
    await checkAgainstRepository([Bill, Meter, Total], steps, 100);
  });
});
