import {
  openLiveProjectionVersions,
  wrapTransactionAsDatabase,
  type SqlSession,
} from '@metad/projection';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { listProjectionDefinitions } from '../projection-definition-provider.js';
import { replaceFirstReleaseSchema, type SchemaReplacement } from './first-release-schema.js';

/**
 * Moves the tables of release 0.1 aside, and creates the current tables and views in their place.
 * `session` is the transaction of the schema's migration. Returns the warnings for the operator.
 */
export async function upgradeFirstReleaseSchema(
  session: SqlSession,
  schema: string,
  runMigrations: () => Promise<void>,
): Promise<readonly string[]> {
  const replacement = await replaceFirstReleaseSchema(session, schema, async () => {
    await runMigrations();
    const builtIn = listProjectionDefinitions(new KnownKinds());
    await openLiveProjectionVersions(wrapTransactionAsDatabase(session), builtIn);
  });
  return describeReplacement(schema, replacement);
}

function describeReplacement(schema: string, replacement: SchemaReplacement): string[] {
  const { movedTo, staleViews } = replacement;
  const warnings = [
    `moved the tables of release 0.1, including its audit, from schema ${schema} to ` +
      `${movedTo}; the tables in ${schema} are being filled from the log`,
  ];
  if (staleViews.length > 0) {
    warnings.push(
      `these views still read the tables in ${movedTo}, which no longer change, and must be ` +
        `created again: ${staleViews.join(', ')}`,
    );
  }
  return warnings;
}
