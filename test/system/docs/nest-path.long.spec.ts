// Follows the manual from the project that `nest new` writes to the end-to-end test, in the order
// of the index. The project is installed once from the tarballs. The tests build on each other.
import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import pg from 'pg';
import { patienceFor } from '../../fixtures/eventually.js';
import { pagesOfPath, readPage, readPathPart } from '../../fixtures/manual-path.js';
import { describeWith, missingPostgres } from '../../fixtures/needs.js';
import { installTimeoutMs } from '../../fixtures/packages.js';
import { testPort } from '../../fixtures/ports.js';
import { copyProject, installProject, newFolder } from './nest-path/nest-project.js';
import { stepsOf } from './nest-path/page-steps.js';
import { Reader } from './nest-path/reader.js';

const INSTALL = 'docs/install.md';
const RESTART = 'docs/guides/restart-and-reset.md';
const path = pagesOfPath();
const pages = path.slice(path.indexOf(INSTALL) + 1);

const installation = newFolder();
let installed: Promise<string>;

beforeAll(async () => {
  const [, section] = readPage(INSTALL).split('## Start a Nest project\n');
  installed = installProject(installation, stepsOf(section));
  await installed;
}, installTimeoutMs);
afterAll(() => rmSync(installation, { recursive: true, force: true }));

function followPathOn(database: 'postgres' | 'pglite'): void {
  let project: string;
  let reader: Reader;

  beforeAll(async () => {
    project = newFolder();
    copyProject(await installed, project);
    const ports = { http: await testPort(), nats: await testPort(), service: await testPort() };
    reader = new Reader(project, database, ports);
  });
  afterAll(async () => {
    await reader?.close();
    rmSync(project, { recursive: true, force: true });
  });

  /** Returns what a test could damage: the schemas of all models, and the service's table and rows. */
  async function readTables() {
    const [, connectionString] = /^DATABASE_URL=['"]?([^'"\n]+)/m.exec(reader.read('.env'));
    const client = new pg.Client({ connectionString });
    await client.connect();
    try {
      const schemas = await client.query(
        "SELECT nspname FROM pg_namespace WHERE nspname ~ 'moves'",
      );
      const rows = await client.query('SELECT tableoid, xmin::text, * FROM moves_v1.moves');
      return { schemas: schemas.rows, rows: rows.rows };
    } finally {
      await client.end();
    }
  }

  const follow = (page: string) => reader.follow(stepsOf(readPathPart(page)));

  it.each(pages.slice(0, pages.indexOf(RESTART)))('follows %s', follow, patienceFor(5));

  it(
    'keeps the URLs and the running service across a restart, and starts afresh after a reset',
    async () => {
      const [restart, reset] = readPathPart(RESTART).split('## Start afresh\n');
      const [variables, { cluster, service }] = [reader.read('.env'), reader];
      const outputLength = service.text.length;
      await reader.follow(stepsOf(restart));
      expect(reader.cluster).not.toBe(cluster);
      expect(reader.read('.env')).toBe(variables);
      expect(service.text.slice(outputLength)).not.toContain('Starting Nest application');
      await reader.follow(stepsOf(reset));
    },
    patienceFor(5),
  );

  it(
    'runs two test files in parallel, and leaves the tables of the running service intact',
    async () => {
      const before = await readTables();
      expect(before).toMatchObject({ schemas: [{ nspname: 'moves_v1' }], rows: [{ count: 1 }] });
      for (const page of pages.slice(pages.indexOf(RESTART) + 1)) await follow(page);
      expect(reader.testReport).toMatch(/Test Files +2 passed \(2\)/);
      expect(await readTables()).toEqual(before);
      await reader.type(
        'curl -s "127.0.0.1:3000/moves?after=$(move acme eu-1)"',
        '[{"tenant":"acme","count":2,"movedTo":"eu-1"}]',
      );
    },
    patienceFor(5),
  );
}

describeWith(missingPostgres(), 'on PostgreSQL', () => followPathOn('postgres'));
describe('on PGlite', () => followPathOn('pglite'));
