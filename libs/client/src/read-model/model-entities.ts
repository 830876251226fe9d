/** Refuses the entities with which a read model would serve wrong rows, although it could fill their tables. */
import type { DataSource } from 'typeorm';
import type { ModelDefinition } from './model-definition.js';
import { findMetadata, nameOf, type TableSet } from './tables/index.js';

export const isNamespaceColumn = (
  column: { readonly propertyName: string; readonly databaseName: string } | undefined,
): boolean => column?.propertyName === 'namespace' || column?.databaseName === 'namespace';

/** Concerns a model that reads all namespaces. A junction table takes its key from the entities. */
export function requireNamespaceInKeys(
  { className, entities, shared = [] }: ModelDefinition,
  { dataSource }: TableSet,
): void {
  const lacking = entities.filter((entity) => {
    const key = findMetadata(dataSource, entity)?.primaryColumns ?? [];
    return !shared.includes(entity) && !key.some(isNamespaceColumn);
  });
  if (lacking.length === 0) return;
  throw new Error(
    `${className} reads all namespaces, but the primary key of ${lacking.map(nameOf).join(' and ')} has no ` +
      "column namespace, so one namespace could overwrite another's rows. Add that column to the key " +
      'and raise the version. If the namespaces are meant to share the rows, or the key has the ' +
      'namespace under another name, list the entity in the option shared of @ReadModel',
  );
}

/** A data source of the application would look for the entity's table in its own schema. */
export function refuseTwinTables(
  { title, entities }: ModelDefinition,
  dataSources: readonly DataSource[],
): void {
  const twins = entities.filter((entity) =>
    dataSources.some((source) => findMetadata(source, entity) !== undefined),
  );
  if (twins.length === 0) return;
  throw new Error(
    `a data source of the application also has ${twins.map(nameOf).join(' and ')} of ${title}, but its ` +
      "repositories would not read the model's tables. Remove each such entity from the data source's " +
      "option entities and from TypeOrmModule.forFeature, and read it with the handle's repository()",
  );
}
