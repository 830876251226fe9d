// The buffer keeps each value as the text that PostgreSQL returns for it. A row then becomes an entity
// through the connection's type parsers and TypeORM's hydration, as the result of a query does, so
// custom parsers and transformers apply, and every entity is a new copy.

import { FindOperator, type Driver, type QueryRunner } from 'typeorm';
import { driverDefaultsOf, type DriverDefaults } from '../../typeorm/typeorm-internals.js';
import type { ColumnMetadata } from './entity-checks.js';
import { parameterText } from './parameter-text.js';
import type { ColumnDefinition, TableDefinition } from './table-definition.js';
import {
  keyConverter,
  storedValueConverter,
  type Converter,
  type KeyConverter,
} from './value-converters.js';

/** Stands for the column's default, whose text the database provides later. */
export const DEFAULT = 0;
export type Cell = string | null | typeof DEFAULT;

/** What the database and the connection know about a column. */
export interface ColumnType {
  readonly parse: (text: string) => unknown;
  readonly defaultText: string | null;
}

export interface EncodedKey {
  /** Equal for equal keys, or null if only the database can compare this key. */
  readonly id: string | null;
  readonly cells: readonly Cell[];
}

export interface EncodedRow extends EncodedKey {
  /** True if the cells are what PostgreSQL would return. Otherwise they are only its input. */
  readonly isConverted: boolean;
  /** False if nothing but a conflict with another row can make PostgreSQL reject this one. */
  readonly mayBeRejected: boolean;
}

/** An index entry may have about 2,700 bytes, and a UTF-16 code unit takes at most three. */
const indexedLengthMax = 800;

interface Field {
  readonly column: ColumnDefinition;
  readonly convert: Converter;
  readonly key: KeyConverter | null;
  readonly isIndexed: boolean;
}

/** Converts between the entities of one table and their cells. */
export class RowCodec {
  private readonly defaults: DriverDefaults;
  private readonly fields: readonly Field[];
  private readonly keyFields: readonly Field[];
  private readonly hasConstraints: boolean;

  constructor(
    private readonly table: TableDefinition,
    private readonly driver: Driver,
  ) {
    this.defaults = driverDefaultsOf(driver);
    const indexed = new Set([table.primaryKey, ...table.indexes].flatMap(({ columns }) => columns));
    this.fields = table.columns.map((column) => ({
      column,
      convert: storedValueConverter(column, this.defaults),
      key: column.metadata.isPrimary ? keyConverter(column, this.defaults) : null,
      isIndexed: indexed.has(column.name),
    }));
    this.keyFields = this.fields.filter(({ column }) => column.metadata.isPrimary);
    this.hasConstraints = table.checks.length > 0;
  }

  encodeKey(key: object): EncodedKey {
    const cells: Cell[] = [];
    let id: string | null = '';
    for (const field of this.keyFields) {
      const value = this.prepare(field.column.metadata, key);
      const text = field.key?.convert(value);
      cells.push(text ?? parameterText(value, this.defaults));
      id = this.extendId(id, field, text);
    }
    return { id, cells };
  }

  encodeRow(row: object): EncodedRow {
    const cells: Cell[] = [];
    let id: string | null = '';
    let isConverted = true;
    let indexedLength = 0;
    for (const field of this.fields) {
      const { metadata, defaultSql, generatedSql } = field.column;
      if (generatedSql !== null) {
        cells.push(null);
        isConverted = false;
        continue;
      }
      const value =
        metadata.isInsert || metadata.isPrimary ? this.prepare(metadata, row) : undefined;
      if (value === undefined && defaultSql !== null) {
        cells.push(DEFAULT);
      } else if (value === undefined || value === null) {
        cells.push(null);
        isConverted &&= metadata.isNullable;
      } else {
        const text = field.convert(value);
        cells.push(text ?? parameterText(value, this.defaults));
        isConverted &&= text !== undefined;
        if (field.isIndexed) indexedLength += text?.length ?? 0;
        if (metadata.isPrimary) id = this.extendId(id, field, text);
      }
    }
    this.rejectManyToMany(row);
    const mayBeRejected = !isConverted || this.hasConstraints || indexedLength > indexedLengthMax;
    return { id, cells, isConverted, mayBeRejected };
  }

  decodeRow(cells: readonly Cell[], types: readonly ColumnType[], runner: QueryRunner): object {
    const entity = this.table.metadata.create(runner, { fromDeserializer: true }) as object;
    this.table.columns.forEach(({ metadata }, index) => {
      const { parse, defaultText } = types[index] as ColumnType;
      const cell = cells[index] as Cell;
      const text = cell === DEFAULT ? defaultText : cell;
      const parsed = text === null ? null : parse(text);
      const value: unknown = this.driver.prepareHydratedValue(parsed, metadata);
      if (metadata.isVirtual) setJoinColumn(entity, metadata, value);
      else metadata.setEntityValue(entity, value);
    });
    return entity;
  }

  /** The separator is NUL, which no converted text contains. */
  private extendId(id: string | null, field: Field, text: string | undefined): string | null {
    if (id === null || text === undefined || field.key === null) return null;
    const part = field.key.identify(text);
    return field === this.keyFields[0] ? part : [id, part].join('\0');
  }

  private prepare(column: ColumnMetadata, row: object): unknown {
    const value: unknown = column.getEntityValue(row);
    if (typeof value === 'function' || value instanceof FindOperator)
      throw new TypeError(
        `${this.table.metadata.name}.${column.propertyPath} must be a value; SQL and find operators need tables.manager()`,
      );
    if (!column.isPrimary) return this.driver.preparePersistentValue(value, column);
    const prepared: unknown =
      value === undefined || value === null
        ? null
        : this.driver.preparePersistentValue(value, column);
    if (prepared === undefined || prepared === null) throw this.missingKeyError(column, row);
    return prepared;
  }

  private missingKeyError(column: ColumnMetadata, row: unknown): TypeError {
    const { name, primaryColumns } = this.table.metadata;
    const expected = primaryColumns.map(({ propertyPath }) => propertyPath).join(', ');
    const isObject = typeof row === 'object' && row !== null;
    const given = isObject ? `{ ${Object.keys(row).join(', ')} }` : `the given ${typeof row}`;
    return new TypeError(
      `the primary key of ${name} is { ${expected} }, but ${given} has no value for ${column.propertyPath}`,
    );
  }

  private rejectManyToMany(row: object): void {
    for (const relation of this.table.metadata.manyToManyRelations)
      if (relation.getEntityValue(row) !== undefined)
        throw new TypeError(
          `put cannot write the many-to-many relation ${this.table.metadata.name}.${relation.propertyPath}; use tables.manager(), or an entity for the pairs`,
        );
  }
}

/** Gives a relation the key of the related row, which a `put` of the entity would otherwise clear. */
function setJoinColumn(entity: object, column: ColumnMetadata, value: unknown): void {
  const { relationMetadata: relation, referencedColumn } = column;
  if (relation === undefined || referencedColumn === undefined) return;
  let related = (relation.getEntityValue(entity) ?? null) as object | null;
  if (value !== null) {
    related ??= {};
    if (referencedColumn.isVirtual) setJoinColumn(related, referencedColumn, value);
    else referencedColumn.setEntityValue(related, value);
  }
  relation.setEntityValue(entity, related);
}
