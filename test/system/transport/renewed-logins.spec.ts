import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { execute, openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

// A node reads its broker and database credentials from files. Both are rotated while it runs.

let folder: string;
let port: number;
let broker: NatsServer;
let database: TestDatabase;
let node: TestNode;
const role = `renewed_${process.pid}`;

const file = (name: string) => join(folder, name);
const openBroker = (password: string): Promise<NatsServer> =>
  NatsServer.start({
    name: 'nats',
    directory: folder,
    clientPort: port,
    settings: `authorization { user: metad, password: ${password} }`,
  });

function writeLogins(who: string): void {
  writeFileSync(file('nats'), `nats://metad:${who}@127.0.0.1:${port}`);
  const url = new URL(database.url);
  url.username = `${role}_${who}`;
  writeFileSync(file('database'), url.href);
}

async function start(): Promise<void> {
  folder = mkdtempSync(join(tmpdir(), 'metad-logins-'));
  port = await testPort();
  broker = await openBroker('first');
  database = await openTestDatabase();
  for (const who of ['first', 'second']) {
    await execute(database.url, `CREATE ROLE ${role}_${who} LOGIN SUPERUSER`);
  }
  writeLogins('first');
  const files = { NATS_URL_FILE: file('nats'), DATABASE_URL_FILE: file('database') };
  node = await TestNode.start(folder, files);
}

async function stop(): Promise<void> {
  await node.stop();
  await broker.stop();
  // A statement of the stopped node may still be creating objects that its role owns.
  await eventually(
    'the connections of the node have ended',
    async () => (await users()).length === 0,
  );
  const roles = `${role}_first, ${role}_second`;
  await execute(database.url, `DROP OWNED BY ${roles}; DROP ROLE ${roles}`);
  await database.close();
  rmSync(folder, { recursive: true, force: true });
}

/** Returns the database roles that metad is connected as. */
async function users(): Promise<readonly string[]> {
  const rows = await execute<{ usename: string }>(
    database.url,
    `SELECT DISTINCT usename::text FROM pg_stat_activity
     WHERE datname = current_database() AND application_name LIKE 'metad%'`,
  );
  return rows.map(({ usename }) => usename);
}

describeWith(missingNatsServer(), 'a node whose logins are renewed', () => {
  beforeAll(start);
  afterAll(stop);

  it('uses the new credentials as soon as the old ones stop working', async () => {
    // The connection of the migrations may close before another opens, so look only once.
    const before = await eventually('tables are written', async () => {
      const connected = await users();
      return connected.length > 0 && connected;
    });
    expect(before).toEqual([`${role}_first`]);
    writeLogins('second');
    await broker.stop();
    broker = await openBroker('second');
    await execute(database.url, `ALTER ROLE ${role}_first NOLOGIN`);
    const ended = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
      WHERE usename = '${role}_first'`;
    await execute(database.url, ended);
    const client = await connectTo(broker.url, { user: 'metad', pass: 'second' });
    await eventually('the node answers', () =>
      client.request('metad.v1.admin.n1.node.describe', '{}', { timeout: 1_000 }),
    );
    await client.close();
    await eventually('the tables are written again', async () =>
      (await users()).includes(`${role}_second`),
    );
  });
});
