import type { EntityManager } from 'typeorm';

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

/** Makes the statements of `work` fail if a policy of row-level security could hide a row. */
export async function withAllRows<Result>(
  manager: EntityManager,
  work: () => Promise<Result>,
): Promise<Result> {
  const [{ former }] = await manager.query<[{ former: string }]>(
    `SELECT current_setting('row_security') AS former`,
  );
  await manager.query('SET LOCAL row_security = off');
  const result = await work();
  await manager.query(`SELECT set_config('row_security', $1, true)`, [former]);
  return result;
}
