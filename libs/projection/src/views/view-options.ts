/**
 * Replacing a view resets the options that a user has given it, such as `security_barrier`. The statements
 * that keep them need no round trip, so they also work in the script for the schema's owner.
 */
import type { SqlSession } from '../postgres/sql-database.js';

const SETTING = 'metad.view_options';

/** `views` are quoted identifiers, which contain no apostrophe. */
const selectAlterations = (views: readonly string[]): string =>
  `SELECT format('ALTER VIEW %s SET (%s)', oid::regclass, array_to_string(reloptions, ', ')) AS text
    FROM pg_class WHERE oid IN (${views.map((view) => `to_regclass('${view}')`).join(', ')})
      AND reloptions IS NOT NULL`;

/** Returns a statement that saves the options of views until the transaction ends. */
export const saveViewOptionsSql = (views: readonly string[]): string =>
  `DO $options$ BEGIN PERFORM set_config('${SETTING}', coalesce(string_agg(text, ';'), ''), true)
    FROM (${selectAlterations(views)}) alterations; END $options$`;

export const RESTORE_VIEW_OPTIONS_SQL = `DO $options$ BEGIN EXECUTE current_setting('${SETTING}'); END $options$`;

/** Returns the statements that give a view its present options after it has been dropped and created again. */
export async function readViewOptions(session: SqlSession, view: string): Promise<string[]> {
  const { rows } = await session.run<{ readonly text: string }>({
    text: selectAlterations([view]),
  });
  return rows.map(({ text }) => text);
}
