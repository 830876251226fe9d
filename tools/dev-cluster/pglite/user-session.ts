import { protocol, type PGlite } from '@electric-sql/pglite';
import { escapeIdentifier, escapeLiteral } from 'pg';
import { execute } from './execute.js';
import { PARSE, QUERY, statementNameOf, typeOf } from './messages.js';
import { ADAPT_WAIT_FOR, WAITED_SETTING } from './wait-for.js';

const { query, parse, sync } = protocol.serialize;

interface Setting {
  readonly name: string;
  readonly setting: string;
}

/** For one object of a session, the SQL that each method of `UserSession` runs. */
type SessionObject = Record<'suspend' | 'resume' | 'end', string | null>;

/**
 * Selects a `SessionObject` for each temporary relation or type, which would shadow the nodes' own,
 * for each channel, and for the advisory locks, which could fill the lock table.
 */
const SELECT_OBJECTS = `
  SELECT format('ALTER %s pg_temp.%I RENAME TO %I', kind, name, hidden) AS suspend,
    format('ALTER %s pg_temp.%I RENAME TO %I', kind, hidden, name) AS resume,
    format('DROP %s IF EXISTS pg_temp.%I CASCADE', kind, hidden) AS end
  FROM (
    SELECT oid, relname AS name, CASE relkind WHEN 'v' THEN 'VIEW' WHEN 'S' THEN 'SEQUENCE'
      WHEN 'i' THEN 'INDEX' WHEN 'c' THEN 'TYPE' ELSE 'TABLE' END AS kind
    FROM pg_catalog.pg_class WHERE relnamespace = pg_my_temp_schema()
    UNION ALL SELECT oid, typname, 'TYPE' FROM pg_catalog.pg_type
    WHERE typnamespace = pg_my_temp_schema() AND typtype NOT IN ('b', 'c')
  ) objects, concat('metad_suspended_', oid) hidden WHERE name <> hidden
  UNION ALL SELECT format('UNLISTEN %I', name), format('LISTEN %I', name), NULL
  FROM pg_listening_channels() name
  UNION ALL SELECT 'SELECT pg_advisory_unlock_all()',
    string_agg(format('SELECT pg_advisory_lock%s(%s)', CASE mode WHEN 'ShareLock' THEN '_shared' END,
      CASE objsubid WHEN 1 THEN concat(classid::bigint << 32 | objid::bigint)
        ELSE concat(classid::integer, ',', objid::integer) END), ';'), NULL
  FROM pg_catalog.pg_locks WHERE locktype = 'advisory' HAVING count(*) > 0`;

/**
 * Selects the SQL that removes each held cursor and each statement of `PREPARE`. These can be
 * neither renamed nor recreated, so they stay in the session until their connection ends. The time
 * in the comment distinguishes objects that reuse a name.
 */
const SELECT_SHARED = `
  SELECT format('CLOSE %I -- %s', name, creation_time) AS removal
  FROM pg_catalog.pg_cursors WHERE is_holdable
  UNION ALL SELECT format('DEALLOCATE %I -- %s', name, prepare_time)
  FROM pg_catalog.pg_prepared_statements WHERE from_sql`;

/**
 * The session state of one user's connection. The state is removed from PGlite's only session
 * before another client runs, and restored afterwards. No transaction may be open at those times.
 *
 * A connection keeps its settings, role, temporary tables and a driver's prepared statements, but its
 * advisory locks do not stack. All users share custom settings, temporary functions, held cursors and
 * the statements of `PREPARE`. `DISCARD ALL` removes these, and temporary tables, for all users.
 */
export class UserSession {
  private settings: Setting[] = [];
  private objects: SessionObject[] = [];
  private statements: { name: string; text: string; types: number[] }[] = [];
  /** The Parse message of the unnamed statement, which the catalog does not list. */
  private unnamed: Uint8Array | null = null;
  /** The results of `SELECT_SHARED` that belong to this connection, and to other connections. */
  private own = new Set<string>();
  private foreign = new Set<string>();

  constructor(private readonly database: PGlite) {}

  /** Tracks the unnamed statement, which some drivers prepare and execute in separate requests. */
  recordExecuted(messages: readonly Uint8Array[]): void {
    for (const message of messages) {
      if (typeOf(message) === QUERY) this.unnamed = null;
      if (typeOf(message) === PARSE && statementNameOf(message) === '') this.unnamed = message;
    }
  }

  async suspend(): Promise<void> {
    const identity = await this.select<Setting>(`SELECT name, pg_catalog.current_setting(name)
      AS setting FROM (VALUES ('session_authorization'), ('role')) names (name)`);
    await this.run(['SET SESSION AUTHORIZATION postgres', 'SET ROLE NONE']);
    const settings = await this.select<Setting>(`SELECT name, setting FROM pg_catalog.pg_settings
      WHERE source = 'session' AND name !~ '^transaction_(isolation|read_only|deferrable)'`);
    // The identity is restored last, because the role may lack the right to change a setting.
    this.settings = [...settings, ...identity];
    await this.run(settings.map(({ name }) => `RESET ${escapeIdentifier(name)}`));
    this.objects = await this.select(SELECT_OBJECTS);
    await this.run(this.objects.map((one) => one.suspend));
    this.statements = await this.select(`SELECT name, statement AS text,
      to_json(parameter_types::oid[]::bigint[]) AS types
      FROM pg_prepared_statements WHERE NOT from_sql`);
    await this.run(this.statements.map(({ name }) => `DEALLOCATE ${escapeIdentifier(name)}`));
    this.own = new Set((await this.selectShared()).filter((one) => !this.foreign.has(one)));
  }

  /** `waitedMs` is the time that the next request has already spent in `wait_for`. */
  async resume(waitedMs: number): Promise<void> {
    this.foreign = new Set((await this.selectShared()).filter((one) => !this.own.has(one)));
    await this.run([
      ADAPT_WAIT_FOR,
      `SET ${WAITED_SETTING} = '${Math.floor(waitedMs)} ms'`,
      ...this.objects.map((one) => one.resume),
      ...this.settings.map(
        ({ name, setting }) =>
          `SELECT pg_catalog.set_config(${escapeLiteral(name)}, ${escapeLiteral(setting)}, false)`,
      ),
    ]);
    for (const statement of this.statements) await execute(this.database, parse(statement), sync());
    if (this.unnamed) await execute(this.database, this.unnamed, sync());
  }

  /** Removes the objects of a suspended session. */
  async end(): Promise<void> {
    const shared = (await this.selectShared()).filter((one) => this.own.has(one));
    await this.run([...shared, ...this.objects.map((one) => one.end)]);
  }

  private async selectShared(): Promise<string[]> {
    return (await this.select<{ removal: string }>(SELECT_SHARED)).map((row) => row.removal);
  }

  private async select<R>(text: string): Promise<R[]> {
    const [result] = await this.database.exec(text);
    return (result?.rows ?? []) as R[];
  }

  /** Ignores SQL errors, because another client may have dropped an object in the meantime. */
  private async run(statements: (string | null)[]): Promise<void> {
    for (const text of statements) if (text !== null) await execute(this.database, query(text));
  }
}
