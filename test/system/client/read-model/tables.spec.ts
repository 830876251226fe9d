import 'reflect-metadata';
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import * as orm from 'typeorm';
import { Column, Entity, EntitySchema, Index, PrimaryColumn, type DataSource } from 'typeorm';
import {
  applyDifferences,
  compareTables,
  describeMismatch,
  OutsideForeignKeyError,
  TableBuffer,
  TableSet,
} from '../../../../libs/client/src/read-model/tables/index.js';
import { describeWith, missingPostgres } from '../../../fixtures/needs.js';
import { missingPgBouncer, PgBouncer } from '../../../fixtures/projection/pg-bouncer.js';
import { execute, openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';
import {
  connect,
  createTables,
  inTransaction,
  openTables,
  recordStatements,
  runBatch,
} from './table-fixture.js';

@Entity()
class Customer {
  @PrimaryColumn('text') id!: string;
  @Column('varchar', { length: 20, unique: true }) email!: string;
  @Index() @Column('enum', { enum: ['free', 'paid'], default: 'free' }) plan?: string;
  @Column('json', { nullable: true }) notes!: object | null;
  @Column('text', { generatedType: 'STORED', asExpression: 'upper(email)' }) upper?: string;
}

@Entity()
class Meter {
  @PrimaryColumn('int') id!: number;
  @Column('numeric') amount!: string;
  @Column('text', { select: false, nullable: true }) hidden!: string | null;
  @orm.ManyToOne(() => Customer) customer?: Customer | null;
}

const entities = [Customer, Meter];
const id = { type: 'int', primary: true };
const schemaOf = (columns: object, options: object = {}) =>
  new EntitySchema<any>({ name: 'thing', columns: { id, ...columns }, ...options } as any);

let database: TestDatabase;
let source: DataSource;
const statements: string[] = [];

beforeAll(async () => {
  database = await openTestDatabase();
  source = await connect(database.url, { logger: recordStatements(statements) });
});

afterAll(async () => {
  await source?.destroy();
  await database?.close();
});

/** Returns the first word of each statement that `work` runs. */
async function verbsOf(work: () => Promise<unknown>): Promise<string[]> {
  statements.length = 0;
  await work();
  return statements.map((sql) => sql.split(' ')[0]!);
}

describe('a table set', () => {
  it('borrows the pool without a statement, and leaves it open', async () => {
    const owner = await connect(database.url, {
      url: undefined,
      replication: { master: { url: database.url }, slaves: [] },
      logger: recordStatements(statements),
    });
    // In TypeORM 0.3.0, `setOptions` would replace the driver with one that is not connected.
    Object.assign(owner.options, { synchronize: true, dropSchema: true });
    let tables!: TableSet;
    expect(
      await verbsOf(async () => (tables = await TableSet.open(owner, 'none', entities))),
    ).toEqual([]);
    expect(await inTransaction(tables, (manager) => tables.isEmpty(manager))).toBe(true);
    await tables.dataSource.destroy();
    expect(await owner.query('SELECT 2 AS n')).toEqual([{ n: 2 }]);
    await owner.destroy();
  });

  it('keeps a quote in the default of a jsonb column', async () => {
    const Thing = schemaOf({ value: { type: 'jsonb', default: { text: "'" } } });
    const tables = await createTables(source, [Thing]);
    const row = await runBatch(tables, (buffer) => {
      buffer.put(Thing, { id: 1 });
      return buffer.get(Thing, { id: 1 });
    });
    expect(row).toEqual({ id: 1, value: { text: "'" } });
  });

  @Entity()
  class Active extends orm.BaseEntity {
    @PrimaryColumn('int') id!: number;
  }
  @Entity()
  class Listening {
    @PrimaryColumn('int') id!: number;
    @orm.BeforeInsert() stamp() {}
  }
  const lazy = { type: 'many-to-one', target: 'thing', lazy: true };
  const withDefault = (type, value) => schemaOf({ at: { type, default: value } });
  const twice = ['id', 'a'].map((column) => ({ name: 'same', columns: [column] }));

  it.each<[string, any]>([
    ['names the schema "mine"', schemaOf({}, { schema: 'mine' })],
    ['extends BaseEntity', Active],
    ['its relation customer leads to an entity outside', Meter],
    ['id is a generated id', schemaOf({ id: { ...id, generated: true } })],
    ['id is a generated id', schemaOf({ id: { ...id, type: 'uuid', generated: 'uuid' } })],
    ['at is set from the clock', schemaOf({ at: { type: Date, createDate: true } })],
    ['at is set from the clock', schemaOf({ at: { type: Date, updateDate: true } })],
    ['n counts the writes', schemaOf({ n: { type: 'int', version: true } })],
    ['not a constant', withDefault(Date, () => 'CURRENT_TIMESTAMP')],
    ['not a constant', withDefault('bigint', () => 'extract(epoch from now())::bigint')],
    ['not a constant', withDefault('uuid', () => 'gen_random_uuid()')],
    ['not a constant', withDefault('date', 'today')],
    ['it is a view', schemaOf({}, { type: 'view', expression: 'SELECT 1 AS id' })],
    ['primary column', schemaOf({ id: { type: 'int' } })],
    ['metad_state is reserved', schemaOf({}, { tableName: 'metad_state' })],
    ['relation parent is lazy', schemaOf({}, { relations: { parent: lazy } })],
    ['listener stamp', Listening],
    ['is already in use', schemaOf({ a: { type: 'int' } }, { indices: twice })],
    ['no @Entity decorator', class Plain {}],
    ['a circular import', undefined],
  ])('rejects an entity with the cause "%s"', async (cause, entity) => {
    await expect(TableSet.open(source, 'none', [entity])).rejects.toThrow(cause);
  });

  it('rejects another database', async () => {
    const other = { options: { type: 'mysql' } } as DataSource;
    await expect(TableSet.open(other, 'none', entities)).rejects.toThrow('not mysql');
  });

  it('has a description that later releases must also produce', async () => {
    expect((await TableSet.open(source, 'none', entities)).describe()).toEqual({
      format: 1,
      tables: {
        customer: {
          columns: {
            email: 'varchar(20) NOT NULL',
            id: 'text NOT NULL',
            notes: 'json',
            plan: `enum "customer_plan_enum" ('free', 'paid') NOT NULL DEFAULT ('free')`,
            upper: 'text NOT NULL GENERATED ALWAYS AS (upper(email)) STORED',
          },
          constraints: ['INDEX USING btree ("plan")', 'PRIMARY KEY ("id")', 'UNIQUE ("email")'],
        },
        meter: {
          columns: {
            amount: 'numeric NOT NULL',
            customerId: 'text',
            hidden: 'text',
            id: 'integer NOT NULL',
          },
          constraints: ['PRIMARY KEY ("id")'],
        },
      },
    });
  });

  it('gives indexes the same names under every version of TypeORM', async () => {
    const indices = [
      { columns: ['id', 'a'], where: 'a > 0' },
      { columns: ['a', 'id'], where: 'a > 0' },
      { name: 'mine', columns: ['a'] },
    ];
    const tables = await createTables(source, [schemaOf({ a: { type: 'int' } }, { indices })]);
    const rows = await source.query(
      'SELECT indexname FROM pg_indexes WHERE schemaname = $1 ORDER BY 1',
      [tables.schema],
    );
    expect(rows.map(({ indexname }) => indexname)).toEqual([
      'mine',
      'thing_a_id_1310e594',
      'thing_a_id_aeb776f0',
      'thing_id_627178a9',
    ]);
  });

  it('names each difference from a stored description', async () => {
    const describe = async (...listed) => (await TableSet.open(source, 'none', listed)).describe();
    const [a, b] = [
      { type: 'int', primary: true },
      { type: 'varchar', length: 4 },
    ];
    const [{ stored }] = await source.query('SELECT $1::jsonb AS stored', [
      await describe(schemaOf({ a, b }), Customer),
    ]);
    const reordered = schemaOf({}, { columns: { b, a: { ...a, type: Number }, id } });
    expect(describeMismatch(stored, await describe(Customer, reordered))).toEqual([]);
    const changed = schemaOf({ a, b: { ...b, length: 5 }, c: { ...b, unique: true } });
    expect(describeMismatch(stored, await describe(changed))).toEqual([
      'The table "customer" was removed.',
      'The column "thing"."b" was varchar(4) NOT NULL, and is now varchar(5) NOT NULL.',
      'The column "thing"."c" was added.',
      'UNIQUE ("c") was added to the table "thing".',
    ]);
  });

  it('follows the naming of the source, quotes every name, and uses custom type parsers', async () => {
    class Shouting extends orm.DefaultNamingStrategy {
      override columnName = (property: string) => `${property.toUpperCase()} "x" $1`;
    }
    const { types } = (source.driver as any).postgres;
    const getTypeParser = (oid) => (oid === 20 ? BigInt : types.getTypeParser(oid));
    const owner = await connect(database.url, {
      namingStrategy: new Shouting(),
      entityPrefix: "It's ",
      extra: { types: { getTypeParser } },
    });
    const Thing = schemaOf(
      {
        kind: { type: 'enum', enum: ["'", '\\'], primary: true, comment: "it's" },
        size: { type: 'bigint', default: () => `'5'::bigint` },
      },
      { indices: [{ name: 'a "b"', columns: ['size'] }] },
    );
    const built = await createTables(owner, [Thing], 'New "one"');
    const live = await openTables(owner, [Thing], "Live 'one'");
    const key = { id: 1, kind: '\\' };
    await runBatch(built, async (tables) => {
      tables.put(Thing, key);
      expect(await tables.get(Thing, key)).toEqual({ ...key, size: 5n });
      await (await tables.manager()).query(`UPDATE "It's thing" SET "SIZE ""x"" $1" = 6`);
    });
    const apply = () => inTransaction(live, (manager) => applyDifferences(manager, live, built));
    expect([(await apply()).differingRows, (await apply()).differingRows]).toEqual([1, 0]);
    expect(await runBatch(live, (tables) => tables.get(Thing, key))).toEqual({ ...key, size: 6n });
    await owner.destroy();
  });

  it('creates junction tables, and no foreign keys', async () => {
    const friends = { type: 'many-to-many', target: 'thing', joinTable: true };
    const Thing = schemaOf({}, { relations: { friends } });
    const tables = await createTables(source, [...entities, Thing]);
    const isEmpty = () => inTransaction(tables, (manager) => tables.isEmpty(manager));
    await runBatch(tables, async (buffer) => {
      expect(() => buffer.put(Thing, { id: 1, friends: [] })).toThrow('many-to-many');
      await (await buffer.manager()).query('INSERT INTO thing_friends_thing VALUES (1, 2)');
    });
    expect(await isEmpty()).toBe(false);
    await inTransaction(tables, (manager) => tables.truncate(manager));
    expect(await isEmpty()).toBe(true);
  });
});

describe('a table buffer', () => {
  const meter = (id: number, amount = '1') => ({ id, amount });

  it('needs no read in tables that began empty, and one write of each type', async () => {
    const tables = await createTables(source, entities);
    const buffer = new TableBuffer(tables);
    buffer.markEmpty();
    const count = async () => {
      for (let n = 0; n < 100; n += 1) {
        const row = await buffer.get(Meter, { id: n % 10 });
        buffer.put(Meter, meter(n % 10, String(Number(row?.amount ?? 0) + 1)));
      }
      buffer.delete(Meter, { id: 0 });
    };
    await runBatch(tables, count, buffer);
    expect(await verbsOf(() => runBatch(tables, count, buffer))).toEqual(['DELETE', 'INSERT']);
    expect(await tables.dataSource.manager.countBy(Meter, { amount: '20' })).toBe(9);
  });

  it('writes each call in its order with writesAtOnce, so that unique values can move', async () => {
    const tables = await createTables(source, entities);
    const buffer = new TableBuffer(tables);
    const put = (...pairs: string[]) => {
      for (const [id, email] of pairs) buffer.put(Customer, { id: id!, email: email! });
    };
    await runBatch(tables, () => put('ax', 'by'), buffer);
    const swap = () => (put('az', 'bx'), buffer.delete(Meter, { id: 1 }), put('ay'));
    const verbs = await verbsOf(() => runBatch(tables, swap, buffer, true));
    expect(verbs).toEqual(['INSERT', 'INSERT', 'DELETE', 'INSERT']);
  });

  it('copies rows, and keeps hidden columns and join columns through a get and a put', async () => {
    const tables = await createTables(source, entities);
    const row = { ...meter(1), hidden: 'kept', customer: { id: 'absent' } };
    const expected = structuredClone(row);
    await runBatch(tables, async (buffer) => {
      buffer.put(Meter, row);
      row.customer.id = 'changed';
      (await buffer.get(Meter, { id: 1 }))!.amount = '2';
      buffer.put(Meter, (await buffer.get(Meter, { id: 1 }))!);
    });
    const stored = await runBatch(tables, (buffer) => buffer.get(Meter, { id: 1 }));
    expect(stored).toBeInstanceOf(Meter);
    expect(stored).toEqual(expected);
  });

  it('calls listeners for loading', async () => {
    @Entity()
    class Loaded {
      @PrimaryColumn('int') id!: number;
      next?: number;
      @orm.AfterLoad() count() {
        this.next = this.id + 1;
      }
    }
    await runBatch(await createTables(source, [Loaded]), async (buffer) => {
      buffer.put(Loaded, { id: 1 });
      expect(await buffer.get(Loaded, { id: 1 })).toEqual({ id: 1, next: 2 });
    });
  });

  it.each([
    ['value too long', { short: 'abc' }],
    ['not-null constraint', { short: null }],
    ['index row', { indexed: randomBytes(4000).toString('hex') }],
  ])('fails with "%s" although a later put replaces the row', async (message, values) => {
    const columns = { short: { type: 'varchar', length: 2 }, indexed: { type: 'text' } };
    const Thing = schemaOf(columns, { indices: [{ columns: ['indexed'] }] });
    const valid = { id: 1, short: 'a', indexed: 'a' };
    const batch = runBatch(await createTables(source, [Thing]), async (buffer) => {
      buffer.put(Thing, { ...valid, ...values });
      buffer.put(Thing, valid);
      // A handler cannot hide the failure.
      await buffer.manager().catch(() => {});
    });
    await expect(batch).rejects.toThrow(message);
  });

  it('rejects wrong keys, outside entities and late calls', async () => {
    const tables = await createTables(source, entities);
    const buffer = new TableBuffer(tables);
    const misuse = async () => {
      await expect(buffer.get(Meter, { Id: 1 } as any)).rejects.toThrow(
        'the primary key of Meter is { id }, but { Id } has no value for id',
      );
      expect(() => buffer.put(Meter, { amount: '1' } as any)).toThrow('no value for id');
      expect(() => buffer.delete(Meter, 1 as any)).toThrow('the given number has no value for id');
      expect(() => buffer.delete(Meter, { id: orm.In([1]) as any })).toThrow('must be a value');
      expect(() => buffer.put(schemaOf({}), { id: 1 })).toThrow('thing is not an entity');
      return buffer.manager();
    };
    const kept = await runBatch(tables, misuse, buffer);
    expect(() => buffer.put(Meter, meter(1))).toThrow('until the handler returns');
    await expect(runBatch(tables, () => kept.count(Meter), buffer)).rejects.toThrow(
      'until the handler returns',
    );
  });

  it('lets a handler roll back to a savepoint, and puts the tables first in the path', async () => {
    const tables = await createTables(source, entities);
    await runBatch(tables, async (buffer) => {
      const manager = await buffer.manager();
      buffer.put(Meter, meter(1, '1'));
      const failing = manager.transaction(async (inner) => {
        buffer.put(Meter, meter(1, '2'));
        await inner.query('SELECT 1 / 0');
      });
      await expect(failing).rejects.toThrow('division by zero');
      expect(await buffer.get(Meter, { id: 1 })).toMatchObject({ amount: '1' });
      const [{ search_path }] = await manager.query('SHOW search_path');
      expect(search_path).toMatch(new RegExp(`^"${tables.schema}", .*public`));
    });
    expect(JSON.stringify(await source.query('SHOW search_path'))).not.toContain(tables.schema);
  });

  it('forgets changes that it did not write', async () => {
    const tables = await createTables(source, entities);
    const buffer = new TableBuffer(tables);
    await inTransaction(tables, async (manager) => {
      buffer.begin(manager, 'batched');
      buffer.put(Meter, meter(1));
      buffer.end();
    });
    expect(await runBatch(tables, () => buffer.get(Meter, { id: 1 }), buffer)).toBeNull();
  });

  it('evicts the oldest rows of the largest table', async () => {
    const Thing = schemaOf({});
    const tables = await createTables(source, [...entities, Thing]);
    const buffer = new TableBuffer(tables, { bytesMax: 20_000 });
    buffer.markEmpty();
    const fill = async () => {
      buffer.put(Thing, { id: 0 });
      for (let n = 0; n < 500; n += 1) buffer.put(Meter, meter(n));
      expect(buffer.isFull).toBe(true);
    };
    await runBatch(tables, fill, buffer);
    expect(buffer.isFull).toBe(false);
    const get = (entity, id) =>
      verbsOf(() => runBatch(tables, () => buffer.get(entity, { id }), buffer));
    expect([await get(Meter, 499), await get(Thing, 1), await get(Meter, 0)]).toEqual([
      [],
      [],
      ['SELECT'],
    ]);
  });

  it('divides a large write', async () => {
    const Thing = schemaOf({ text: { type: 'text' } });
    const tables = await createTables(source, [Thing]);
    const text = 'a'.repeat(9 * 1024 * 1024);
    const verbs = await verbsOf(() =>
      runBatch(tables, (buffer) => [1, 2, 3].forEach((id) => buffer.put(Thing, { id, text }))),
    );
    expect(verbs.filter((verb) => verb === 'INSERT')).toHaveLength(2);
    expect(await tables.dataSource.manager.count(Thing)).toBe(3);
  });
});

/** Returns live tables that equal the built ones. */
async function buildAndApply(owner = source) {
  const built = await createTables(owner, entities);
  const live = await openTables(owner, entities);
  await runBatch(built, (tables) => {
    for (const id of 'abc') tables.put(Customer, { id, email: `${id}@x`, notes: { id } });
    for (let id = 0; id < 12; id += 1) tables.put(Meter, { id, amount: '1.0' });
  });
  const compare = () => inTransaction(built, (manager) => compareTables(manager, live, built));
  const apply = () => inTransaction(built, (manager) => applyDifferences(manager, live, built));
  const sql = (text: string) =>
    inTransaction(live, async (manager) => {
      await manager.query(`SET LOCAL search_path = ${live.schema}`);
      return manager.query(text);
    });
  const missing = await compare();
  expect(missing.differingRows).toBe(15);
  expect(missing.firstDifferences).toHaveLength(10);
  expect(await apply()).toEqual(missing);
  expect(await compare()).toEqual({ differingRows: 0, firstDifferences: [] });
  return { live, built, compare, apply, sql };
}

describe('the differences of tables', () => {
  it('are reported and applied, and leave the other rows alone', async () => {
    const { compare, apply, sql } = await buildAndApply();
    await sql(`UPDATE customer SET email = 'free' WHERE id = 'a';
      UPDATE customer SET email = 'a@x', plan = 'paid' WHERE id = 'b';
      UPDATE customer SET notes = NULL WHERE id = 'c';
      UPDATE meter SET amount = 1.00 WHERE id = 2; UPDATE meter SET id = 20 WHERE id = 10`);
    const untouched = () => sql('SELECT xmin::text FROM meter WHERE id = 0');
    const before = await untouched();
    const changed = (table, id, ...columns) => ({ table, key: { id }, type: 'changed', columns });
    const expected = {
      differingRows: 6,
      firstDifferences: [
        changed('customer', 'a', 'email', 'upper'),
        changed('customer', 'b', 'email', 'plan', 'upper'),
        changed('customer', 'c', 'notes'),
        changed('meter', 2, 'amount'),
        { table: 'meter', key: { id: 10 }, type: 'missing', columns: [] },
        { table: 'meter', key: { id: 20 }, type: 'extra', columns: [] },
      ],
    };
    expect(await compare()).toEqual(expected);
    expect(await apply()).toEqual(expected);
    expect((await compare()).differingRows).toBe(0);
    expect(await untouched()).toEqual(before);
  });

  it('mend missing tables, and missing indexes that duplicates would prevent', async () => {
    const { live, compare, apply, sql } = await buildAndApply();
    const indexes = () =>
      sql(`SELECT indexdef FROM pg_indexes WHERE schemaname = '${live.schema}' ORDER BY 1`);
    const before = await indexes();
    expect(before).toHaveLength(4);
    const {
      primaryKey,
      indexes: [unique, plain],
    } = live.definitions[0]!;
    await sql(`DROP TABLE meter; DROP INDEX "${plain!.name}";
      ALTER TABLE customer DROP CONSTRAINT "${primaryKey.name}", DROP CONSTRAINT "${unique!.name}";
      INSERT INTO customer (id, email, notes) SELECT id, email, notes FROM customer WHERE id = 'a';
      INSERT INTO customer (id, email) VALUES ('d', 'b@x')`);
    expect((await apply()).differingRows).toBe(14);
    expect((await compare()).differingRows).toBe(0);
    expect(await indexes()).toEqual(before);
  });

  it.each(['NO ACTION', 'CASCADE', 'SET NULL'])(
    'are not applied under a foreign key with %s',
    async (action) => {
      const { apply, sql } = await buildAndApply();
      await sql(`CREATE TABLE mine (meter int CONSTRAINT to_meter REFERENCES meter ON DELETE ${action});
      INSERT INTO mine VALUES (1); UPDATE meter SET amount = 2`);
      await expect(apply()).rejects.toThrow(OutsideForeignKeyError);
      await expect(apply()).rejects.toThrow('"to_meter"');
      expect(await sql('SELECT meter FROM mine')).toEqual([{ meter: 1 }]);
    },
  );
});

const isPglite = process.env['METAD_TEST_DATABASE'] === 'pglite' ? 'PGlite has one session' : null;

describeWith(
  isPglite ?? missingPgBouncer() ?? missingPostgres(),
  'tables behind PgBouncer, of a role that may only create schemas',
  () => {
    const role = `app_${randomBytes(4).toString('hex')}`;
    let bouncer: PgBouncer;
    let owner: DataSource;

    beforeAll(async () => {
      const name = new URL(database.url).pathname.slice(1);
      await source.query(`CREATE ROLE ${role} LOGIN PASSWORD 'secret';
      REVOKE ALL ON DATABASE ${name} FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC;
      GRANT CONNECT, CREATE ON DATABASE ${name} TO ${role}`);
      const url = Object.assign(new URL(database.url), { username: role, password: 'secret' });
      bouncer = await PgBouncer.before(url.href);
      owner = await connect(bouncer.url);
    });

    afterAll(async () => {
      await owner?.destroy();
      await bouncer?.close();
      await source.query(`DROP OWNED BY ${role} CASCADE; DROP ROLE ${role}`);
    });

    it('are rebuilt while readers see the former rows, and leave no setting behind', async () => {
      const { live, built, sql } = await buildAndApply(owner);
      await runBatch(live, async (tables) =>
        (await tables.manager()).query('UPDATE meter SET amount = 2'),
      );
      await sql(`ALTER TABLE meter DROP CONSTRAINT "${live.definitions[1]!.primaryKey.name}"`);
      const total = () =>
        execute(database.url, `SELECT sum(amount) FROM ${live.schema}.meter`, '-c lock_timeout=1');
      await inTransaction(live, async (manager) => {
        await applyDifferences(manager, live, built);
        expect(await total()).toEqual([{ sum: '24' }]);
      });
      expect(await total()).toEqual([{ sum: '12.0' }]);
      const settings = `SELECT current_setting('search_path') || current_setting('row_security') AS s`;
      for (let connection = 0; connection < 4; connection += 1)
        expect(await owner.query(settings)).toEqual([{ s: '"$user", publicon' }]);
    });

    it('are not compared if a policy hides rows from their owner', async () => {
      const { live, compare, apply, sql } = await buildAndApply(owner);
      await sql('ALTER TABLE customer ENABLE ROW LEVEL SECURITY');
      expect((await apply()).differingRows).toBe(0);
      await sql('ALTER TABLE customer FORCE ROW LEVEL SECURITY');
      const isEmpty = () => inTransaction(live, (manager) => live.isEmpty(manager));
      for (const work of [compare, apply, isEmpty])
        await expect(work()).rejects.toThrow('row-level security');
    });
  },
);
