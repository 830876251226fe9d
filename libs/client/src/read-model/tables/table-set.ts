import type { DataSource, EntityManager } from 'typeorm';
import {
  checkDeclaration,
  checkMetadata,
  findMetadata,
  nameOf,
  unfitEntityError,
} from './entity-checks.js';
import { openPrivateDataSource } from './private-data-source.js';
import { hasRows, withAllRows } from './sql.js';
import { createMissing, findExisting } from './table-creation.js';
import { defineTables, type TableDefinition } from './table-definition.js';
import { describeTables, type TablesDescription } from './table-description.js';
import type { EntityType } from './tables.js';

/**
 * The tables of a read model's entities in one schema. Every method that takes a manager runs in that
 * manager's transaction, which may belong to any data source of the same database.
 */
export class TableSet {
  private constructor(
    readonly schema: string,
    /** A private data source on the user's pool. It need not be destroyed. */
    readonly dataSource: DataSource,
    /** Sorted by name, and including the junction tables of many-to-many relations. */
    readonly definitions: readonly TableDefinition[],
    /** False if the user's data source has `installExtensions: false`. */
    readonly installsExtensions: boolean,
  ) {}

  /** Runs no statement. Rejects with the cause if an entity cannot belong to a read model. */
  static async open(
    source: DataSource,
    schema: string,
    entities: readonly EntityType[],
  ): Promise<TableSet> {
    if (source.options.type !== 'postgres')
      throw new Error(
        `a read model needs a data source of the type postgres, not ${source.options.type}`,
      );
    if (!source.isInitialized) throw new Error('a read model needs an initialized data source');
    if (schema.includes('.'))
      throw new Error(`the schema name "${schema}" contains a dot, which TypeORM does not support`);
    entities.forEach(checkDeclaration);
    const dataSource = await openPrivateDataSource(source, schema, entities).catch(explain);
    for (const entity of entities)
      if (findMetadata(dataSource, entity) === undefined)
        throw unfitEntityError(nameOf(entity), 'it has no @Entity decorator');
    for (const metadata of dataSource.entityMetadatas) checkMetadata(metadata, schema);
    const { installExtensions = true } = source.options;
    return new TableSet(schema, dataSource, defineTables(dataSource, schema), installExtensions);
  }

  /** Returns JSON that depends neither on the schema nor on the order of the declarations. */
  describe(): TablesDescription {
    return describeTables(this.definitions);
  }

  /** Creates the missing extensions, tables, enum types and declared indexes. The schema must exist. */
  createMissing(manager: EntityManager): Promise<void> {
    return createMissing(manager, this, () => Promise.resolve());
  }

  /** Blocks readers until the transaction ends, so it suits only the tables of a scratch schema. */
  async truncate(manager: EntityManager): Promise<void> {
    const paths = await this.findPaths(manager);
    if (paths.length > 0) await manager.query(`TRUNCATE ${paths.join(', ')}`);
  }

  /** A missing table is empty. */
  isEmpty(manager: EntityManager): Promise<boolean> {
    return withAllRows(manager, async () => {
      for (const path of await this.findPaths(manager))
        if (await hasRows(manager, path)) return false;
      return true;
    });
  }

  private async findPaths(manager: EntityManager): Promise<string[]> {
    const existing = await findExisting(manager, this);
    return this.definitions.filter(({ name }) => existing.has(name)).map(({ path }) => path);
  }
}

/** TypeORM's message for a relation to an outside entity advises changing the connection options. */
function explain(error: unknown): never {
  const [, entity, relation] =
    /Entity metadata for (.+?)#(.+?) was not found/.exec(String(error)) ?? [];
  if (entity === undefined) throw error;
  throw unfitEntityError(entity, `its relation ${relation} leads to an entity outside the model`);
}
