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
import { EntitySchema, type DataSource } from 'typeorm';
import {
  EventCheckpoint,
  repositoryInCheckpointTransaction,
  TypeOrmCheckpointStore,
} from '../../../../libs/client/src/typeorm/index.js';
import { openTestDatabase } from '../../../fixtures/test-database.js';
import { connect, createTables, runBatch } from './table-fixture.js';

const Note = new EntitySchema<{ id: number }>({
  name: 'note',
  columns: { id: { type: 'int', primary: true } },
});

describe('the private parts of TypeORM', () => {
  let database;
  let source: DataSource;
  let warnings: string[];

  beforeAll(async () => void (database = await openTestDatabase()));
  afterAll(() => database.close());

  beforeEach(async () => {
    const options = { entities: [Note, EventCheckpoint], synchronize: true, poolSize: 2 };
    source = await connect(database.url, options);
    warnings = [];
    jest.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(`${text}`));
  });

  afterEach(async () => {
    jest.restoreAllMocks();
    await source.destroy();
  });

  /** Gives the driver a pool that works, but has none of the private properties. */
  function hidePool() {
    const pool = source.driver.master;
    source.driver.master = { connect: pool.connect.bind(pool), end: pool.end.bind(pool) };
  }

  async function expectCheckpointTransactions() {
    const store = new TypeOrmCheckpointStore(source);
    const write = async (id) => {
      await repositoryInCheckpointTransaction(source.getRepository(Note)).insert({ id });
      await store.save(`name-${id}`, 'position', null);
    };
    await source.query('TRUNCATE note, metad_checkpoint');
    await store.transaction(() => write(1));
    const failing = store.transaction(() => write(2).then(() => Promise.reject(new Error('no'))));
    await expect(failing).rejects.toThrow('no');
    expect(await source.query('SELECT id FROM note')).toEqual([{ id: 1 }]);
    expect([await store.load('name-1'), await store.load('name-2')]).toEqual(['position', null]);
  }

  async function expectBatchTransactions() {
    const tables = await createTables(source, [Note]);
    const write = async (buffer, id) => {
      buffer.put(Note, { id });
      await (await buffer.manager()).insert(Note, { id: id + 1 });
      expect(await buffer.get(Note, { id: id + 1 })).toEqual({ id: id + 1 });
    };
    await runBatch(tables, (buffer) => write(buffer, 1));
    const failing = runBatch(tables, (buffer) =>
      write(buffer, 3).then(() => Promise.reject(new Error('no'))),
    );
    await expect(failing).rejects.toThrow('no');
    const rows = await source.query(`SELECT id FROM ${tables.schema}.note ORDER BY id`);
    expect(rows).toEqual([{ id: 1 }, { id: 2 }]);
    return tables;
  }

  it('are all known in the installed version', async () => {
    await expectCheckpointTransactions();
    const tables = await expectBatchTransactions();
    expect(tables.dataSource.driver.master).toBe(source.driver.master);
    expect(warnings).toEqual([]);
  });

  it("leave a checkpoint to TypeORM's transaction if the pool is unknown", async () => {
    hidePool();
    await expectCheckpointTransactions();
    expect(warnings).toEqual([expect.stringMatching(/the connection pool .* TypeORM.*timeoutMs/)]);
  });

  it("leave a checkpoint to TypeORM's transaction if the connection is unknown", async () => {
    const obtain = source.driver.obtainMasterConnection.bind(source.driver);
    jest.spyOn(source.driver, 'obtainMasterConnection').mockImplementation(async () => {
      const [client, release] = await obtain();
      const get = (_, name) => (name === 'end' ? undefined : client[name]?.bind?.(client));
      return [new Proxy({}, { get }), release];
    });
    await expectCheckpointTransactions();
    expect(warnings).toEqual([expect.stringMatching(/the connection of a query runner/)]);
  });

  it('give a read model its own pool if the driver is unknown', async () => {
    hidePool();
    const tables = await expectBatchTransactions();
    await tables.dataSource.destroy();
    expect(warnings).toEqual([expect.stringMatching(/the driver .* its own pool/)]);
  });

  it('warn if the defaults of node-postgres are unknown', async () => {
    const tables = await createTables(source, [Note]);
    tables.dataSource.driver.postgres = {};
    await runBatch(tables, (buffer) => buffer.put(Note, { id: 1 }));
    expect(warnings).toEqual([expect.stringMatching(/parseInputDatesAsUTC/)]);
  });

  it('give a handler no manager that would leave the transaction', async () => {
    const tables = await createTables(source, [Note]);
    const batch = runBatch(tables, async (buffer) => {
      const { dataSource } = tables;
      jest.spyOn(dataSource, 'createEntityManager').mockReturnValue(dataSource.manager);
      await (await buffer.manager()).insert(Note, { id: 1 });
    });
    await expect(batch).rejects.toThrow(/does not recognize the query runner of a manager/);
    expect(await source.query(`SELECT id FROM ${tables.schema}.note`)).toEqual([]);
  });
});
