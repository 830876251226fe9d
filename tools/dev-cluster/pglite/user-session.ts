import { protocol, type PGlite } from '@electric-sql/pglite';
import { escapeIdentifier, escapeLiteral } from 'pg';
import { execute } from './execute.js';
import { ADAPT_WAIT_FOR } from './wait-for.js';

const { query, parse, sync } = protocol.serialize;

interface Setting {
  readonly name: string;
  readonly setting: string;
}

/**
 * The session state of one user's connection. The state is removed from PGlite's only session
 * before another client runs, and restored afterwards. No transaction may be open during a call.
 */
export class UserSession {
  private settings: Setting[] = [];
  private statements: { name: string; text: string; types: number[] }[] = [];
  /** Temporary relations, which have the name `hidden` while the session is suspended. */
  private relations: { name: string; hidden: string; kind: string }[] = [];

  constructor(private readonly database: PGlite) {}

  async suspend(): Promise<void> {
    const identity = await this.select<Setting>(`SELECT name, pg_catalog.current_setting(name)
      AS setting FROM (VALUES ('session_authorization'), ('role')) names (name)`);
    await this.run(['SET SESSION AUTHORIZATION postgres', 'SET ROLE NONE']);
    const settings = await this.select<Setting>(`SELECT name, setting FROM pg_catalog.pg_settings
      WHERE source = 'session' AND name !~ '^transaction_(isolation|read_only|deferrable)'`);
    // The identity is restored last, because the role may lack the right to change a setting.
    this.settings = [...settings, ...identity];
    await this.run(settings.map(({ name }) => `RESET ${escapeIdentifier(name)}`));
    this.statements = await this.select(`SELECT name, statement AS text,
      to_json(parameter_types::oid[]::bigint[]) AS types
      FROM pg_catalog.pg_prepared_statements WHERE NOT from_sql`);
    this.relations = await this.select(`SELECT quote_ident(relname) AS name,
        'metad_suspended_' || oid AS hidden, CASE relkind WHEN 'v' THEN 'VIEW'
          WHEN 'S' THEN 'SEQUENCE' WHEN 'i' THEN 'INDEX' ELSE 'TABLE' END AS kind
      FROM pg_catalog.pg_class WHERE relnamespace = pg_my_temp_schema()
        AND relkind IN ('r', 'p', 'v', 'S', 'i') AND relname <> 'metad_suspended_' || oid`);
    await this.run([
      ...this.statements.map(({ name }) => `DEALLOCATE ${escapeIdentifier(name)}`),
      ...this.relations.map(
        (one) => `ALTER ${one.kind} pg_temp.${one.name} RENAME TO ${one.hidden}`,
      ),
    ]);
  }

  async resume(): Promise<void> {
    await this.run([
      ADAPT_WAIT_FOR,
      ...this.relations.map(
        (one) => `ALTER ${one.kind} pg_temp.${one.hidden} RENAME TO ${one.name}`,
      ),
      ...this.settings.map(
        ({ name, setting }) =>
          `SELECT pg_catalog.set_config(${escapeLiteral(name)}, ${escapeLiteral(setting)}, false)`,
      ),
    ]);
    for (const statement of this.statements) await execute(this.database, parse(statement), sync());
  }

  /** Drops the temporary relations of a suspended session. Indexes are dropped with their tables. */
  async end(): Promise<void> {
    const dropped = this.relations.filter(({ kind }) => kind !== 'INDEX');
    await this.run(
      dropped.map((one) => `DROP ${one.kind} IF EXISTS pg_temp.${one.hidden} CASCADE`),
    );
  }

  private async select<R>(text: string): Promise<R[]> {
    const [result] = await this.database.exec(text);
    return (result?.rows ?? []) as R[];
  }

  /** Ignores SQL errors, because another client may have dropped an object in the meantime. */
  private async run(statements: string[]): Promise<void> {
    for (const text of statements) await execute(this.database, query(text));
  }
}
