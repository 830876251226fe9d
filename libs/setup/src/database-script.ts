import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { USABLE_ENCODINGS } from '@metad/projection';
import pg from 'pg';
import type { Database } from './database.js';

const scramIterations = 4_096;
/** Databases keep this text in the comment on the role, so it must never change. */
const ROLE_MARK = 'metad set-up';

/**
 * Returns a script for psql that brings the role and the database into the state that the nodes need. A line
 * in the role's comment names the set-up, so that another set-up with the same role cannot lock the nodes out.
 */
export function renderDatabaseScript(
  database: Database,
  password: string,
  setupId: string,
): string {
  const [role, name] = [database.role, database.name].map(pg.escapeIdentifier);
  return String.raw`-- Creates the nodes' role and database if they are missing, and sets the role's password.
-- Run it with psql, as a role with CREATEROLE and CREATEDB. It can be repeated.
\set ON_ERROR_STOP on
\set QUIET on
\set SHOW_CONTEXT never
\if :{?adopt}
\else
  \set adopt off
\endif

BEGIN;
SET LOCAL client_min_messages = warning;
SET LOCAL metad.adopt = :'adopt';

-- The role
DO $$
DECLARE
  role_name constant text := ${quoteInBlock(database.role)};
  mark constant text := ${quoteInBlock(`${ROLE_MARK} ${setupId}`)};
  existing record;
  existing_mark text;
BEGIN
  IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = role_name) THEN
    EXECUTE format('CREATE ROLE %I', role_name);
  END IF;
  SELECT *, shobj_description(oid, 'pg_authid') AS comment INTO existing
    FROM pg_roles WHERE rolname = role_name;
  existing_mark := substring(existing.comment FROM '${ROLE_MARK} [0-9a-f]+');

  IF existing_mark <> mark THEN
    RAISE 'the role "%" belongs to %, so nothing was changed', role_name, existing_mark
      USING HINT = format('Name another role in --database. If that cluster no longer exists, '
        'run COMMENT ON ROLE %I IS NULL, and then this script with --set adopt=on.', role_name);
  END IF;
  IF existing_mark IS NULL AND NOT current_setting('metad.adopt')::boolean AND (
    existing.rolsuper
    OR EXISTS (SELECT FROM pg_stat_activity WHERE usesysid = existing.oid)
    OR EXISTS (SELECT FROM pg_shdepend
      WHERE refobjid = existing.oid AND deptype = 'o' AND classid = 'pg_class'::regclass)
  ) THEN
    RAISE 'the role "%" is already in use, so nothing was changed', role_name
      USING DETAIL = 'It has sessions or tables, or is a superuser. A new password could lock out its users.',
        HINT = 'If only the nodes of this set-up use it, run this script with --set adopt=on. '
          'Otherwise name another role in --database.';
  END IF;
  IF existing.rolvaliduntil < now() THEN
    RAISE 'the password of the role "%" expired at %, so nothing was changed', role_name, existing.rolvaliduntil
      USING HINT = format('Extend it with ALTER ROLE %I VALID UNTIL.', role_name);
  END IF;

  EXECUTE format('ALTER ROLE %I LOGIN PASSWORD %L', role_name,
    '${scramVerifier(password, setupId)}');
  IF existing_mark IS NULL THEN
    EXECUTE format('COMMENT ON ROLE %I IS %L', role_name, concat_ws(E'\n', existing.comment, mark));
  END IF;
  -- Only a member of the role can give it a database, or let other roles read its views.
  IF role_name <> current_user THEN
    EXECUTE format('GRANT %I TO CURRENT_USER', role_name);
  END IF;
EXCEPTION WHEN insufficient_privilege THEN
  RAISE insufficient_privilege
    USING MESSAGE = format('"%s" may not create or change the role "%s", so nothing was changed', current_user, role_name),
      HINT = 'This takes CREATEROLE and, from PostgreSQL 16 on, the ADMIN option on an existing role.';
END $$;

-- An existing database
DO $$
DECLARE
  role_name constant text := ${quoteInBlock(database.role)};
  database_name constant text := ${quoteInBlock(database.name)};
  grant_statement constant text :=
    format('GRANT CONNECT, CREATE ON DATABASE %I TO %I', database_name, role_name);
  existing record;
BEGIN
  SELECT *, pg_encoding_to_char(encoding) AS encoding_name, pg_get_userbyid(datdba) AS owner INTO existing
    FROM pg_database WHERE datname = database_name;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  IF existing.encoding_name NOT IN (${USABLE_ENCODINGS.map(quoteInBlock).join(', ')}) THEN
    RAISE 'the database "%" has the encoding %, so nothing was changed', database_name, existing.encoding_name
      USING HINT = 'The nodes need UTF8. Name another database in --database.';
  END IF;
  IF NOT existing.datallowconn THEN
    RAISE 'the database "%" allows no connections, so nothing was changed', database_name;
  END IF;
  -- A role that may not create a schema can use one that was prepared for it.
  IF has_database_privilege(role_name, existing.oid, 'CONNECT') AND (
    has_database_privilege(role_name, existing.oid, 'CREATE')
    OR EXISTS (SELECT FROM pg_shdepend WHERE dbid = existing.oid
      AND classid = 'pg_namespace'::regclass AND pg_has_role(role_name, refobjid, 'MEMBER'))
  ) THEN
    RETURN;
  END IF;
  -- A database in which another owner has tables may be that of another cluster.
  IF NOT has_database_privilege(existing.oid, 'CREATE WITH GRANT OPTION') OR (
    existing.owner NOT IN (current_user, role_name)
    AND EXISTS (SELECT FROM pg_shdepend WHERE dbid = existing.oid
      AND refobjid = existing.datdba AND deptype = 'o' AND classid = 'pg_class'::regclass)
  ) THEN
    RAISE 'the role "%" cannot use the database "%", which belongs to "%", so nothing was changed',
      role_name, database_name, existing.owner
      USING HINT = format('Name another database in --database, or create the role and have the owner run %s.', grant_statement);
  END IF;
  EXECUTE grant_statement;
END $$;
COMMIT;

SELECT NOT EXISTS (SELECT FROM pg_database WHERE datname = ${quoteInBlock(database.name)}) AS is_missing \gset
\if :is_missing
  CREATE DATABASE ${name} OWNER ${role} ENCODING 'UTF8' TEMPLATE template0;
\endif
\echo The role and the database are ready.
`;
}

/** Returns a string literal without a dollar sign, which could end the surrounding block. */
function quoteInBlock(text: string): string {
  const escaped = text.replace(/['\\$]/g, (one) => `\\x${one.charCodeAt(0).toString(16)}`);
  return `${escaped === text ? '' : 'E'}'${escaped}'`;
}

/** Returns the form in which PostgreSQL stores a password, so that the password cannot reach the server's log. */
function scramVerifier(password: string, setupId: string): string {
  // The salt is derived, so that the script changes only when the password does. A salt from the
  // password would let anyone who reads it test guesses without the iterations.
  const salt = createHash('sha256').update(setupId).digest().subarray(0, 16);
  const salted = pbkdf2Sync(password, salt, scramIterations, 32, 'sha256');
  const keyOf = (side: string): Buffer =>
    createHmac('sha256', salted).update(`${side} Key`).digest();
  const storedKey = createHash('sha256').update(keyOf('Client')).digest('base64');
  return `SCRAM-SHA-256$${scramIterations}:${salt.toString('base64')}$${storedKey}:${keyOf('Server').toString('base64')}`;
}
