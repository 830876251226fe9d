import type { EntityManager } from 'typeorm';
import { explainRowSecurity } from './database-errors.js';

export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`;

export const quoteNames = (names: readonly string[]): string => names.map(quoteName).join(', ');

export const qualify = (schema: string, name: string): string =>
  `${quoteName(schema)}.${quoteName(name)}`;

/** The literal has the same meaning with either value of `standard_conforming_strings`. */
export function quoteText(text: string): string {
  const quoted = `'${text.replaceAll("'", "''")}'`;
  return text.includes('\\') ? `E${quoted.replaceAll('\\', '\\\\')}` : quoted;
}

/** The text that PostgreSQL sends to a client. A cast differs from it, for example for `char`. */
export const outputText = (expression: string): string =>
  `CASE WHEN ${expression} IS NOT NULL THEN concat(${expression}) END`;

export async function hasRows(manager: EntityManager, path: string): Promise<boolean> {
  return (await manager.query<unknown[]>(`SELECT 1 FROM ${path} LIMIT 1`)).length > 0;
}

/** Puts `schema` first in the `search_path` until the transaction ends. Returns the former path. */
export async function searchFirst(manager: EntityManager, schema: string): Promise<string> {
  const [{ former }] = await manager.query<[{ former: string }]>(
    `SELECT former, set_config('search_path', concat_ws(', ', $1::text, nullif(former, '')), true)
     FROM current_setting('search_path') former`,
    [quoteName(schema)],
  );
  return former;
}

/** Lets the expressions of an entity name the types of `schema`, such as its enums, without a schema. */
export async function withSchemaFirst<Result>(
  manager: EntityManager,
  schema: string,
  work: () => Promise<Result>,
): Promise<Result> {
  const former = await searchFirst(manager, schema);
  const result = await work();
  await manager.query(`SELECT set_config('search_path', $1, true)`, [former]);
  return result;
}

/** Makes the statements of `work` fail if a policy of row-level security could hide a row. */
export async function withAllRows<Result>(
  manager: EntityManager,
  work: () => Promise<Result>,
): Promise<Result> {
  const [{ former }] = await manager.query<[{ former: string }]>(
    `SELECT current_setting('row_security') AS former`,
  );
  await manager.query('SET LOCAL row_security = off');
  const result = await work().catch((error: unknown) => {
    explainRowSecurity(error);
    throw error;
  });
  await manager.query(`SELECT set_config('row_security', $1, true)`, [former]);
  return result;
}
