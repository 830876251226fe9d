import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { PgDatabase, quoteIdentifier, type SqlSession } from '@metad/projection';
import { NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import { defaultDatabaseSchema, type Configuration } from '@metad/settings/configuration.js';
import { FoundingGuard } from '../../consensus/joining/founding-guard.js';
import { isFirstReleaseSchema } from '../first-release/first-release-schema.js';
import { describeTablesOfAnother } from './schema-membership.js';
import type { SchemaOwnerEntity } from './schema-owner.entity.js';

const statementTimeoutMs = 2_000;

/** The catalog is readable without any privilege on the schemas. */
const OWNER_TABLES = `SELECT nspname AS schema,
    has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AS "isReadable"
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relname = 'schema_owner' AND nspname = ANY ($1::text[]) ORDER BY nspname`;

interface OwnerTable {
  readonly schema: string;
  readonly isReadable: boolean;
}

type Settings = Pick<
  Configuration,
  'cluster' | 'node' | 'members' | 'tables' | 'database' | 'removedClusters'
>;

/**
 * Looks for the tables of an existing cluster on behalf of `FoundingGuard`, and changes nothing.
 *
 * Any owner of the node's own schema counts. Other schemas may belong to unrelated clusters, so
 * one counts only if a lost cluster with this node's settings could have used it with either value
 * of `METAD_TABLES`, and if the role can read that a cluster of the same name owns it.
 */
@Injectable()
export class ExistingTablesCheck implements OnModuleInit {
  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Settings,
    @Inject(FoundingGuard) private readonly guard: Pick<FoundingGuard, 'useCheck'>,
  ) {}

  onModuleInit(): void {
    const { database } = this.configuration;
    if (database !== null) this.guard.useCheck(() => this.check(database));
  }

  private async check({ url, schema }: NonNullable<Settings['database']>): Promise<string | null> {
    const pool = { connectionsMax: 1, applicationName: 'metad schema' };
    const database = new PgDatabase({ url, schema, statementTimeoutMs, ...pool });
    try {
      return await this.describeTables(database, schema);
    } catch (error) {
      // A silent server would never confirm the end of the connection.
      database.dropConnections();
      throw error;
    } finally {
      void database.close();
    }
  }

  private async describeTables(session: SqlSession, own: string): Promise<string | null> {
    const values = [this.schemasToCheck(own)];
    const { rows } = await session.run<OwnerTable>({ text: OWNER_TABLES, values });
    for (const { schema, isReadable } of rows) {
      if (schema !== own && !isReadable) continue;
      const text = `SELECT cluster, incarnation FROM ${quoteIdentifier(schema)}.schema_owner`;
      // A schema that an administrator has prepared has no owner yet.
      const [owner] = (await session.run<SchemaOwnerEntity>({ text })).rows;
      if (owner === undefined || this.configuration.removedClusters.includes(owner.incarnation))
        continue;
      if (schema === own || owner.cluster === this.configuration.cluster)
        return describeTablesOfAnother(schema, owner.incarnation);
    }
    // Release 0.1 recorded no owner.
    if (!(await isFirstReleaseSchema(session))) return null;
    return `schema ${own} holds the tables of metad release 0.1: carry that cluster's data over with \`metad migrate\``;
  }

  private schemasToCheck(own: string): string[] {
    const { node, members, tables } = this.configuration;
    if (own !== defaultDatabaseSchema(tables, node)) return [own];
    const ofMembers = members.map((member) => defaultDatabaseSchema('own', member));
    return [own, defaultDatabaseSchema('shared', node), ...ofMembers];
  }
}
