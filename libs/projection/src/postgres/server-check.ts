import type { ClientBase } from 'pg';
import { USABLE_ENCODINGS, type ServerDescription } from './server-description.js';
import { DatabaseMisconfiguredError, DatabaseUnusableError } from './sql-database.js';

/**
 * The settings that affect how values are parsed and printed, or which rows a statement returns. An
 * administrator may have changed any of them for other applications.
 */
const REQUIRED_SETTINGS: readonly string[] = [
  "timezone = 'UTC'",
  "datestyle = 'ISO, MDY'",
  'intervalstyle = postgres',
  // If `extra_float_digits` is below 1, PostgreSQL rounds floating-point numbers in its output.
  'extra_float_digits = 3',
  'bytea_output = hex',
  'standard_conforming_strings = on',
  'array_nulls = on',
  'transform_null_equals = off',
  'quote_all_identifiers = off',
  // A nonzero `gin_fuzzy_search_limit` makes a GIN index return a random subset of the matching
  // rows.
  'gin_fuzzy_search_limit = 0',
  'exit_on_error = off',
];

interface ServerFacts {
  readonly pid: number;
  readonly version: string;
  readonly encoding: string;
  readonly isStandby: boolean;
  readonly isReadOnly: boolean;
  readonly hasTransactionTimeout: boolean;
}

const SERVER_FACTS_SQL = `SELECT pg_backend_pid() AS pid, version(),
  current_setting('server_encoding') AS encoding,
  pg_is_in_recovery() AS "isStandby",
  current_setting('transaction_read_only')::boolean AS "isReadOnly",
  current_setting('transaction_timeout', true) IS NOT NULL AS "hasTransactionTimeout"`;

/**
 * Checks the properties of a new connection that a session cannot or must not override. Throws
 * `DatabaseUnusableError` if the server is unsuitable, and the caller must then close the connection.
 *
 * A failed check leaves its transaction open. A pooler then closes its own server connection too,
 * which would otherwise stay read-only after the setting has been reverted.
 */
export async function checkServer(client: ClientBase): Promise<ServerDescription> {
  await client.query('BEGIN ISOLATION LEVEL READ COMMITTED');
  const facts = (await client.query<ServerFacts>(SERVER_FACTS_SQL)).rows[0] as ServerFacts;
  if (facts.isStandby) {
    throw new DatabaseUnusableError('the database is read-only: the server is a standby');
  }
  if (facts.isReadOnly) {
    throw new DatabaseUnusableError(
      'the database is read-only: default_transaction_read_only is on',
    );
  }
  if (!USABLE_ENCODINGS.includes(facts.encoding)) {
    throw new DatabaseMisconfiguredError(
      `the database has the encoding ${facts.encoding}, which cannot store every string: create it with ENCODING 'UTF8'`,
    );
  }
  await client.query('COMMIT');
  // PostgreSQL 17 added transaction_timeout, which would end long verifications.
  const optional = facts.hasTransactionTimeout ? ['transaction_timeout = 0'] : [];
  return { backend: backendOf(client, facts), settings: [...REQUIRED_SETTINGS, ...optional] };
}

/** A pooler reports its own process ID for cancellation, which differs from `pg_backend_pid()`. */
function backendOf(client: ClientBase, facts: ServerFacts): ServerDescription['backend'] {
  if (facts.version.includes('PGlite')) return 'pglite';
  const { processID } = client as unknown as { readonly processID: unknown };
  return facts.pid === processID ? 'direct' : 'pooler';
}
