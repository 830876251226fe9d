// A replay must give the same rows every time, and `put` must store the whole row. These checks
// reject the entities for which either would not hold.

import { BaseEntity, type DataSource, type EntityMetadata } from 'typeorm';
import type { EntityType } from './tables.js';

export type ColumnMetadata = EntityMetadata['columns'][number];

const STATE_TABLE = 'metad_state';

const STRING_LITERAL = /\bE'(?:[^'\\]|''|\\.)*'|'(?:[^']|'')*'/gi;
const CAST = /::\s*(?:"[^"]*"|\w+)(?:\s+(?:varying|precision|with(?:out)? time zone))?/gi;
const CONSTANT_WORD =
  /\b(?:true|false|null|array|date|time|timestamp|timestamptz|interval|jsonb?_build_(?:array|object)|\d+e\d*)\b/gi;
const CLOCK_LITERAL = /\b(?:now|today|tomorrow|yesterday)\b/i;

const targetOf = (entity: EntityType): unknown =>
  typeof entity === 'function' ? entity : (entity.options.target ?? entity.options.name);

export const nameOf = (entity: EntityType): string =>
  typeof entity === 'function' ? entity.name : entity.options.name;

export const findMetadata = (source: DataSource, entity: EntityType): EntityMetadata | undefined =>
  source.entityMetadatas.find(({ target }) => target === targetOf(entity));

export const unfitEntityError = (name: string, cause: string): Error =>
  new Error(`the entity ${name} cannot belong to a read model: ${cause}`);

/** Runs before TypeORM sees the entity, because TypeORM would bind a `BaseEntity` to the new source. */
export function checkDeclaration(entity: EntityType): void {
  if (typeof entity !== 'function' && (entity as Partial<typeof entity>)?.options === undefined)
    throw new TypeError(
      `an entity must be a class or an EntitySchema, not ${entity === null ? 'null' : typeof entity}; a circular import can cause this`,
    );
  const target = targetOf(entity);
  if (typeof target === 'function' && target.prototype instanceof BaseEntity)
    throw unfitEntityError(
      nameOf(entity),
      'it extends BaseEntity, which binds a class to one data source, but a rebuild needs two',
    );
}

export function checkMetadata(metadata: EntityMetadata, schema: string): void {
  const cause = findTableProblem(metadata, schema);
  if (cause !== undefined) throw unfitEntityError(metadata.name, cause);
  for (const column of metadata.columns) {
    const problem = findColumnProblem(column);
    if (problem !== undefined)
      throw unfitEntityError(metadata.name, `its column ${column.propertyPath} ${problem}`);
  }
}

function findTableProblem(metadata: EntityMetadata, schema: string): string | undefined {
  // A junction table inherits its schema from the entity, as if it had declared it.
  if (metadata.isJunction ? metadata.schema !== schema : metadata.tableMetadataArgs.schema)
    return `it names the schema "${metadata.schema}", but each version of a model has its own schema`;
  if (metadata.tableType === 'view') return 'it is a view';
  if (metadata.treeType) return 'it is a tree, whose columns only TypeORM can maintain';
  if (metadata.inheritancePattern === 'STI' || metadata.tableType === 'entity-child')
    return 'it uses single table inheritance';
  if (!metadata.synchronize) return 'it has synchronize: false, but the model creates its tables';
  if (metadata.tableName === STATE_TABLE) return `the table name ${STATE_TABLE} is reserved`;
  if (metadata.tableName.includes('.'))
    return 'its table name contains a dot, which TypeORM reads as the end of a schema';
  const lazy = metadata.lazyRelations[0];
  if (lazy !== undefined)
    return `its relation ${lazy.propertyPath} is lazy, which binds a class to one data source, but a rebuild needs two`;
  const listener = metadata.listeners.find(({ type }) => type !== 'after-load');
  if (listener !== undefined)
    return `put and delete would not call its ${listener.type} listener ${listener.propertyName}`;
  return undefined;
}

function findColumnProblem(column: ColumnMetadata): string | undefined {
  const fromClock = 'is set from the clock, so a replay would give another value';
  if (column.isGenerated)
    return 'is a generated id, so a replay would give another value; take the id from the event';
  if (column.isCreateDate || column.isUpdateDate || column.isDeleteDate)
    return `${fromClock}; take the time from the event`;
  if (column.isVersion) return 'counts the writes, whose number depends on the size of the batches';
  if (column.type === 'geometry' || column.type === 'geography')
    return `has the type ${column.type}, which is not supported`;
  if (column.isPrimary && column.asExpression) return 'is generated, but put needs the primary key';
  if (!hasConstantDefault(column))
    return 'has a default that is not a constant, such as the clock, so a replay could give another value';
  return undefined;
}

/** Any function could be volatile, so an expression may consist only of literals and casts. */
function hasConstantDefault(column: ColumnMetadata): boolean {
  const declared: unknown = column.default;
  const isExpression = typeof declared === 'function';
  const text: unknown = isExpression ? (declared as () => unknown)() : declared;
  if (typeof text !== 'string') return true;
  const isTemporal = column.type === Date || /^(?:date|time|ts.*range)/.test(String(column.type));
  if (isTemporal && (CLOCK_LITERAL.test(text) || /current_|localtime/i.test(text))) return false;
  if (!isExpression) return true;
  const rest = text.replace(STRING_LITERAL, ' ').replace(CAST, ' ').replace(CONSTANT_WORD, ' ');
  return !/\p{L}/u.test(rest);
}
