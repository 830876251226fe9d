import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ProjectionJobEntity, PgDatabase, typeOrmRepositoryForSession } from '@metad/projection';
import { CREATE_EVENT_CURSOR_TABLE_SQL } from '../../../src/projection/schema/event-cursor-table.js';
import * as jobStore from '../../../src/projection/jobs/job-store.js';
import { ProjectionPauseEntity } from '../../../src/projection/schema/projection-pause.entity.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { fromLog } from '../../fixtures/projection/projected-node.js';
import { openTestProjections } from '../../fixtures/projection/projection-schema.js';
import { execute, openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

const ROOT = join(import.meta.dirname, '../../..');

let postgres: TestDatabase;
let model: Awaited<ReturnType<typeof openTestProjections>>;

beforeAll(async () => {
  postgres = await openTestDatabase();
  model = await openTestProjections(postgres.url);
  await model.queries.query(CREATE_EVENT_CURSOR_TABLE_SQL);
});
afterAll(async () => {
  await model.close();
  await postgres.close();
});

describe('entities', () => {
  const files = ['src', 'libs/projection/src'].flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.entity.ts'))
      .map((path) => join(folder, path)),
  );

  it.each(files)('%s has the columns, types and key of its migrated table', async (file) => {
    const exported = (await import(join(ROOT, file))) as Record<string, new () => object>;
    expect(Object.keys(exported)).toHaveLength(1);
    const { metadata, manager } = await typeOrmRepositoryForSession(
      model.database,
      Object.values(exported)[0]!,
    );
    const declared = metadata.columns.map((column) => ({
      name: column.databaseName,
      type: manager.dataSource.driver.normalizeType(column) + (column.isArray ? '[]' : ''),
      nullable: column.isNullable,
      primary: column.isPrimary,
      generated: column.isGenerated,
    }));
    const migrated = await model.queries.query(
      `SELECT attname AS name, format_type(atttypid, atttypmod) AS type, NOT attnotnull AS nullable,
          attnum = ANY(indkey) AS primary, attidentity <> '' AS generated
        FROM pg_attribute JOIN pg_index ON indrelid = attrelid AND indisprimary
        WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped`,
      [metadata.tableName],
    );
    expect(new Set(declared)).toEqual(new Set(migrated));
  });

  const packagesLoadedBy = (module: string) => {
    const script = `await import('${pathToFileURL(join(ROOT, 'dist', module)).href}');
      const { createRequire } = await import('node:module');
      console.log(Object.keys(createRequire(import.meta.url).cache).join('\\n'));`;
    const run = spawnSync(process.execPath, ['--input-type=module', '--eval', script]);
    expect(String(run.stderr)).toBe('');
    return String(run.stdout).replaceAll('\\', '/');
  };

  it('load only the decorators of TypeORM until a repository is used', () => {
    const loaded = packagesLoadedBy('src/program.js');
    expect(loaded).toContain('typeorm/decorator/entity/Entity.js');
    expect(loaded).not.toContain('typeorm/data-source/DataSource.js');
  });
});

describe('a repository', () => {
  const connect = (options = {}) =>
    new PgDatabase({
      url: postgres.url,
      schema: model.schema,
      connectionsMax: 1,
      statementTimeoutMs: patienceMs,
      connectTimeoutMs: patienceMs,
      applicationName: 'metad test',
      ...options,
    });
  const ITS_CONNECTIONS = `FROM pg_stat_activity
    WHERE application_name = 'metad pool test' AND datname = current_database()`;

  it('takes part in the transaction of its session, also when it saves', async () => {
    const failing = model.database.transaction(async (session) => {
      const pauses = await typeOrmRepositoryForSession(session, ProjectionPauseEntity);
      await pauses.save({ projection: 'rolled-back' });
      expect(await pauses.existsBy({ projection: 'rolled-back' })).toBe(true);
      throw new Error('roll back');
    });
    await expect(failing).rejects.toThrow('roll back');
    const pauses = await typeOrmRepositoryForSession(model.database, ProjectionPauseEntity);
    expect(await pauses.existsBy({ projection: 'rolled-back' })).toBe(false);
  });

  it('cannot start a transaction of its own', async () => {
    const { manager } = await typeOrmRepositoryForSession(model.database, ProjectionPauseEntity);
    await expect(manager.transaction(async () => 1)).rejects.toThrow('use SqlDatabase');
  });

  it('rejects with the SQLSTATE, and without the values of the statement', async () => {
    const pauses = await typeOrmRepositoryForSession(model.database, ProjectionPauseEntity);
    await pauses.insert({ projection: 'twice' });
    const error = await pauses.insert({ projection: 'twice' }).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: '23505' });
    expect(error).not.toHaveProperty('parameters');
  });

  it.each([
    ['lock', { lockMs: 50 }, '55P03'],
    ['statement', { lockMs: 0, statementTimeoutMs: 1_000 }, '57014'],
  ])('observes the %s time-out of its database', async (_, options, code) => {
    const database = connect(options);
    const pauses = await typeOrmRepositoryForSession(database, ProjectionPauseEntity);
    await model.database.transaction(async (session) => {
      await session.run({ text: 'LOCK TABLE projection_pause' });
      await expect(pauses.find()).rejects.toMatchObject({ code });
    });
    await database.close();
  });

  it('uses the pool of its database, and recovers when a connection is lost', async () => {
    const database = connect({ applicationName: 'metad pool test' });
    const pauses = await typeOrmRepositoryForSession(database, ProjectionPauseEntity);
    await Promise.all([pauses.find(), pauses.find(), pauses.find()]);
    const ended = await execute(
      postgres.url,
      `SELECT pg_terminate_backend(pid) ${ITS_CONNECTIONS}`,
    );
    expect(ended).toHaveLength(1);
    await eventually('a new connection', () => pauses.find());
    await database.close();
  });
});

describe('the job store', () => {
  const insert = (node: string, projection: string) =>
    jobStore.insertJob(model.database, jobStore.newJob(node, 'rebuild', projection, 2, fromLog));
  const stored = async ({ jobId }: jobStore.Job) =>
    (await typeOrmRepositoryForSession(model.database, ProjectionJobEntity)).findOneByOrFail({
      jobId,
    });

  it('returns what was saved, and never changes a job that has ended', async () => {
    const job = await insert('n1', 'saved');
    const ended = { ...job, state: 'done', done: 2 ** 40, rate: 0.5, report: { a: [1] } } as const;
    await jobStore.saveJob(model.database, { ...ended, remainingMs: 1.6 });
    await jobStore.saveJob(model.database, job);
    expect(await jobStore.saveJobProgress(model.database, job)).toBe(false);
    const time = expect.stringMatching(/^\d{4}-.*T.*Z$/);
    const wanted = { ...ended, remainingMs: 2, createdAt: time, finishedAt: time };
    expect(await stored(job)).toEqual(wanted);
  });

  it('lets another node build only after the first has stopped saving progress', async () => {
    const job = await insert('n1', 'built');
    const lock = (node: string) =>
      model.database.transaction((session) =>
        jobStore.acquireProjectionBuildLock(session, 'built', node),
      );
    await lock('n1');
    await expect(lock('n2')).rejects.toMatchObject({ code: 'RULE_VIOLATED' });
    await model.queries.query(`UPDATE projection_job SET updated_at = now() - interval '1 minute'`);
    await lock('n2');
    expect(await stored(job)).toMatchObject({ state: 'failed', finishedAt: expect.any(String) });
  });
});
