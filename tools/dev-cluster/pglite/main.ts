/** The PGlite server process. `startPglite` starts it and supplies the arguments. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { PGlite } from '@electric-sql/pglite';
import { disableTimeouts, onBackendCrash } from './backend.js';
import { PGLITE_READY_MESSAGE } from './pglite.js';
import { TransactionPooler } from './transaction-pooler.js';

const SETTINGS = [
  // PGlite ignores per-connection options, so psql users could not set the path with PGOPTIONS.
  'search_path=metad,public',
  'min_wal_size=32MB',
  'max_wal_size=64MB',
  'max_slot_wal_keep_size=64MB',
  // With the default, a recursive function overflows V8's stack before PostgreSQL stops it.
  'max_stack_depth=150kB',
  'allow_alter_system=off',
  // This overrides a value that a user has stored with ALTER SYSTEM under an earlier release.
  'default_transaction_read_only=off',
];
/** PGlite crashes in its encoding conversions. Without them, PostgreSQL rejects other encodings. */
const DISABLE_CONVERSIONS = 'UPDATE pg_conversion SET condefault = false WHERE condefault';

const [dataDir = '', port, userTransactionMs] = process.argv.slice(2);

try {
  const database = await open();
  disableTimeouts(database);
  onBackendCrash(database, fail);
  await database.exec(DISABLE_CONVERSIONS);
  const pooler = await TransactionPooler.over(database, Number(userTransactionMs), fail);
  const server = createServer((socket) => pooler.accept(socket));
  await once(server.listen(Number(port), '127.0.0.1'), 'listening');
  const stopped = once(process, 'SIGTERM');
  process.stdout.write(`${PGLITE_READY_MESSAGE} on 127.0.0.1:${port}\n`);
  await stopped;
  server.close();
  await pooler.close();
  await database.close();
  process.exit(0);
} catch (error) {
  fail(error);
}

async function open(): Promise<PGlite> {
  const cluster = join(dataDir, 'cluster');
  // This marker file exists only while the database is being created. If it is found at startup,
  // the previous creation was interrupted and its files are deleted.
  const incomplete = join(dataDir, 'incomplete');
  if (existsSync(incomplete)) await rm(cluster, { recursive: true, force: true });
  if (!existsSync(cluster)) await writeFile(incomplete, '');
  const startParams = [...PGlite.defaultStartParams, ...SETTINGS.flatMap((one) => ['-c', one])];
  const database = await PGlite.create(cluster, { startParams }).catch((error: unknown) => {
    throw new Error(
      `cannot open ${cluster}: ${messageOf(error)}\nIf it is damaged or was written by another ` +
        'major version of PostgreSQL, move it away. The nodes then rebuild the tables from the log.',
    );
  });
  await rm(incomplete, { force: true });
  return database;
}

function fail(error: unknown): never {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exit(1);
}

/** The WebAssembly runtime throws objects that have a message but are not instances of `Error`. */
function messageOf(error: unknown): string {
  return (error as Partial<Error> | null)?.message ?? JSON.stringify(error);
}
