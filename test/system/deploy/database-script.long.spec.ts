import { spawnSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { readTenantKinds } from '../../fixtures/guide-kinds.js';
import pg from 'pg';
import { renderDatabaseScript } from '@metad/setup/database-script.js';
import { findPostgres, startPostgres } from '../../../tools/dev-cluster/index.js';
import { TestSetup } from '../../fixtures/cli/setup-folder.js';
import {
  describeWith,
  installFromCondaForge,
  missingMicromamba,
  missingPostgres,
} from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { placed } from '../../fixtures/projection/applied-log.js';
import { ProjectedNode } from '../../fixtures/projection/projected-node.js';
import { execute } from '../../fixtures/test-database.js';

const read = (path: string) => readFileSync(join(import.meta.dirname, '../../..', path), 'utf8');
const GUIDE = read('docs/guides/sql.md');
const [ID, OTHER_ID] = ['0123456789abcdef', 'fedcba9876543210'];
const READY = { status: 0, stdout: 'The role and the database are ready.\n', stderr: '' };

// PostgreSQL 16 took most powers over other roles away from CREATEROLE.
const VERSIONS = {
  'the installed PostgreSQL': { missing: missingPostgres(), install: () => findPostgres() },
  'PostgreSQL 18': {
    missing: missingMicromamba(),
    install: (folder: string) => installFromCondaForge(join(folder, 'conda'), 'postgresql=18'),
  },
};

for (const [version, { missing, install }] of Object.entries(VERSIONS)) {
  describeWith(missing, `database.sql on ${version}`, () => {
    let folder, bin, server;
    /** Each test has a role and a database with this name. */
    let name;
    let tests = 0;

    const urlOf = (user: string, password = 'secret', database = 'postgres') =>
      `postgres://${encodeURIComponent(user)}:${password}@127.0.0.1:${server.port}/${encodeURI(database)}`;
    const as = (user: string, sql: string, database?: string) =>
      execute(urlOf(user, 'secret', database), sql);
    const asNodes = (sql: string, password = 'first', database = name) =>
      execute(urlOf(name, password, database), sql);

    function psql(url: string, input: string, flags: string[] = [], env = {}) {
      const args = ['--no-psqlrc', url, ...flags, '--file', '-'];
      const options = { input, env, encoding: 'utf8' } as const;
      const { status, stdout, stderr } = spawnSync(join(bin, 'psql'), args, options);
      return { status, stdout, stderr };
    }

    function run(user: string, { password = 'first', id = ID, role = name, flags = [] } = {}) {
      const database = { role, name, hosts: '', parameters: [] };
      return psql(urlOf(user), renderDatabaseScript(database, password, id), flags);
    }

    async function expectRefusal(attempt: () => object, message: string) {
      const state = () =>
        as(
          'root',
          `SELECT (SELECT json_agg(r ORDER BY oid) FROM pg_authid r) AS roles,
            (SELECT json_agg(d) FROM pg_shdescription d) AS comments,
            (SELECT json_agg(datacl ORDER BY oid) FROM pg_database) AS databases`,
        );
      const before = await state();
      expect(attempt()).toEqual({
        status: 3,
        stdout: '',
        stderr: expect.stringContaining(message),
      });
      expect(await state()).toEqual(before);
    }

    /** Does what the script of release 0.8 did. */
    async function createWithoutMark(user: string) {
      await as(user, `CREATE ROLE ${name} LOGIN PASSWORD 'old'; GRANT ${name} TO CURRENT_USER`);
      await as(user, `CREATE DATABASE ${name} OWNER ${name}`);
    }

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'metad-database-script-'));
      chmodSync(folder, 0o711);
      bin = await install(folder);
      server = await startPostgres({ dataDir: folder, port: await testPort(), bin });
      await execute(
        server.url,
        `CREATE ROLE root LOGIN SUPERUSER PASSWORD 'secret';
        CREATE ROLE admin LOGIN CREATEROLE CREATEDB PASSWORD 'secret';
        CREATE ROLE plain LOGIN PASSWORD 'secret'`,
      );
    });
    beforeEach(() => void (name = `nodes_${(tests += 1)}`));
    afterAll(async () => {
      await server?.stop();
      rmSync(folder, { recursive: true, force: true });
    });

    it.each([
      ['one host', (port) => `127.0.0.1:${port}/metad_%?sslmode=disable`],
      ['several hosts', (port) => `127.0.0.1:${port},localhost:${port}/metad_%`],
      ['the port in a parameter', (port) => `127.0.0.1/metad_%?port=${port}`],
    ])('runs with every printed command as it is typed, for %s', async (_, addressOf) => {
      const admin = `the admin's ${name}!`;
      await as('root', `CREATE ROLE "${admin}" LOGIN CREATEROLE CREATEDB PASSWORD 'secret'`);
      const setup = new TestSetup();
      /** The environment has only what psql would otherwise ask for. */
      const expectToRun = async ({ commands }) => {
        const env = { PATH: `${bin}:/usr/bin:/bin`, PGPASSWORD: 'secret' };
        const command = commands.find((one) => one.startsWith('psql '));
        expect(spawnSync('sh', ['-c', command], { env, encoding: 'utf8' })).toMatchObject(READY);
        const [, password] = /:(\w+)@/.exec(setup.read('our setup/nodes/n1/metad/database-url'));
        await asNodes('SELECT', password, `metad_${name}`);
      };
      try {
        const database = `postgres://${name}@${addressOf(server.port).replace('%', name)}`;
        await expectToRun(setup.init({ database, 'database-admin': admin }, 'our setup'));
        await expectToRun(setup.run('rotate database-password', 'our setup'));
        // Without its record, a folder is adopted like one of release 0.8.
        rmSync(join(setup.root, 'our setup/written.json'));
        await expectToRun(setup.run('add-bucket sites', 'our setup'));
      } finally {
        setup.close();
      }
    });

    describe.each(['admin', 'root'])('run by %s', (user) => {
      it('can be repeated, and sets the password', async () => {
        expect(run(user)).toEqual(READY);
        await asNodes('CREATE SCHEMA metad CREATE TABLE kept ()');
        expect(run(user)).toEqual(READY);
        expect(run(user, { password: 'second' })).toEqual(READY);
        await expect(asNodes('SELECT')).rejects.toThrow('password authentication failed');
        await asNodes('TABLE metad.kept', 'second');
        const powers = `SELECT rolcreaterole, rolcreatedb FROM pg_roles WHERE rolname = user`;
        expect(await asNodes(powers, 'second')).toEqual([
          { rolcreaterole: false, rolcreatedb: false },
        ]);
      });

      it('takes an unused role, and keeps its comment', async () => {
        await as('admin', `CREATE ROLE ${name}; COMMENT ON ROLE ${name} IS 'ticket 7'`);
        expect([run(user), run(user)]).toEqual([READY, READY]);
        expect(await asNodes(`SELECT shobj_description(user::regrole, 'pg_authid') AS c`)).toEqual([
          { c: `ticket 7\nmetad set-up ${ID}` },
        ]);
      });

      it("lets the role use the administrator's database", async () => {
        await as('admin', `CREATE DATABASE ${name}`);
        await as('admin', `REVOKE ALL ON DATABASE ${name} FROM PUBLIC`);
        expect(run(user)).toEqual(READY);
        await asNodes('CREATE SCHEMA metad');
      });

      it('refuses the role and the database of another set-up', async () => {
        run(user);
        await asNodes('CREATE SCHEMA metad CREATE TABLE kept ()');
        const other = { id: OTHER_ID, password: 'second', flags: ['--set', 'adopt=on'] };
        await expectRefusal(() => run(user, other), `belongs to metad set-up ${ID}`);
        await expectRefusal(
          () => run(user, { ...other, role: 'other' }),
          `the role "other" cannot use the database "${name}"`,
        );
        await as(user, `COMMENT ON ROLE ${name} IS NULL`);
        expect(run(user, other)).toEqual(READY);
        await asNodes('TABLE metad.kept', 'second');
      });

      it('takes a role of release 0.8 that has tables only when it is told to', async () => {
        await createWithoutMark(user);
        await asNodes('CREATE SCHEMA metad CREATE TABLE kept ()', 'old');
        await expectRefusal(() => run(user), 'run this script with --set adopt=on');
        expect(run(user, { password: 'old', flags: ['--set', 'adopt=on'] })).toEqual(READY);
        expect(run(user)).toEqual(READY);
        await asNodes('TABLE metad.kept');
      });
    });

    it('refuses a role that has a session or is a superuser', async () => {
      await createWithoutMark('admin');
      const session = new pg.Client(urlOf(name, 'old'));
      await session.connect();
      try {
        await expectRefusal(() => run('admin'), 'is already in use');
      } finally {
        await session.end();
      }
      await as('root', 'CREATE ROLE idle_superuser SUPERUSER');
      await expectRefusal(() => run('root', { role: 'idle_superuser' }), 'is already in use');
    });

    it.each([
      ["ENCODING 'LATIN1' TEMPLATE template0", 'has the encoding LATIN1'],
      ['ALLOW_CONNECTIONS false', 'allows no connections'],
      ['OWNER plain', 'which belongs to "plain"'],
    ])('refuses a database with %s', async (options, message) => {
      await as('root', `CREATE DATABASE ${name} ${options}`);
      await expectRefusal(() => run('admin'), message);
    });

    it("accepts another owner's database that has a schema for the role", async () => {
      await as('admin', `CREATE ROLE ${name}`);
      await as('root', `CREATE DATABASE ${name} OWNER plain`);
      await as('plain', `CREATE SCHEMA metad; GRANT ALL ON SCHEMA metad TO ${name}`, name);
      expect(run('admin')).toEqual(READY);
      await asNodes('CREATE TABLE metad.mine ()');
    });

    it('refuses a role whose password has expired', async () => {
      await as('admin', `CREATE ROLE ${name} VALID UNTIL '2020-01-01'`);
      await expectRefusal(() => run('admin'), 'expired at 2020-01-01');
    });

    it("says which privilege is missing for a superuser's role", async () => {
      await as('root', `CREATE ROLE ${name}`);
      await expectRefusal(() => run('plain'), 'This takes CREATEROLE');
      const [{ server_version }] = await as('root', 'SHOW server_version');
      if (parseInt(server_version) >= 16) {
        await expectRefusal(() => run('admin'), 'the ADMIN option');
        await as('root', `GRANT ${name} TO admin WITH ADMIN OPTION`);
      }
      expect(run('admin')).toEqual(READY);
    });

    it('keeps odd names as they are', async () => {
      name = 'A b"\'$$ `id` :adopt \\;%Ié';
      expect([run('admin'), run('admin')]).toEqual([READY, READY]);
      expect(await asNodes('SELECT user, current_database()')).toEqual([
        { user: name, current_database: name },
      ]);
    });

    it("lets the administrator create the SQL guide's read-only role", async () => {
      run('admin');
      const kinds = new KnownKinds();
      const applied = Object.values(readTenantKinds()).map((written) => ({
        kind: written.kind,
        written,
        generation: 1,
        since: 1,
      }));
      const node = new ProjectedNode({ url: urlOf(name, 'first', name), schema: 'metad', kinds });
      try {
        // The views gain the columns of origins with the first origin.
        node.log.append(node.log.partitions[0], {
          ...placed('acme', 'eu-1'),
          origin: { cause: 'set' },
        });
        node.work(1, 20);
        kinds.learn({ kinds: { generation: 1, applied } });
        await node.projections.shows(kinds.now, patienceMs);
        await node.settled();
        const section = GUIDE.slice(GUIDE.indexOf('## Create a read-only role'));
        const [, PGOPTIONS, user] = /PGOPTIONS='(.*)' psql postgres:\/\/(\w+)@/.exec(section);
        const [, sql] = /```sql\n([^`]*)/.exec(section);
        const result = psql(urlOf(user, 'secret', name), sql, [], { PGOPTIONS });
        expect(result).toMatchObject({ status: 0, stderr: '' });
        const ask = (text: string) =>
          execute(urlOf('reporting', 'change-me', name), text, PGOPTIONS);
        expect(await ask(`SELECT FROM resource_as_of('infinity')`)).not.toHaveLength(0);
        for (const [, question] of GUIDE.matchAll(/```sql\n(SELECT (?!wait_for)[^`]*)/g))
          await ask(question);
        await expect(ask('TABLE resource_v1')).rejects.toThrow('permission denied');
      } finally {
        await node.dispose();
      }
    });
  });
}

it('has the same text for the same input, and not the password', () => {
  const database = { role: 'metad', name: 'metad', hosts: '', parameters: [] };
  const render = () => renderDatabaseScript(database, 'hunter2', ID);
  expect(render()).toBe(render());
  expect(render()).not.toContain('hunter2');
});
