import type { DeepPartial, EntityManager, EntitySchema } from 'typeorm';

/** An entity class or an `EntitySchema`. */
export type EntityType<Row = object> = (new (...args: never[]) => Row) | EntitySchema<Row>;

type Scalar = string | number | bigint | boolean | Date;
type IsSame<A, B> =
  (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
type RequiredProperty<Row> = {
  [Property in keyof Row]-?: [
    Row[Property],
    IsSame<Pick<Row, Property>, Readonly<Pick<Row, Property>>>,
  ] extends [Scalar, false]
    ? Property
    : never;
}[keyof Row];

/**
 * The row that `put` takes. A property may be left out if it is nullable, optional or read-only, so
 * declare a column that has a default with `?`, and a generated one with `readonly`. Objects and arrays
 * may be left out too, because their types do not distinguish a column from a relation.
 */
export type RowToPut<Row> = Pick<Row, RequiredProperty<Row>> & {
  [Property in Exclude<keyof Row, RequiredProperty<Row>>]?: DeepPartial<Row[Property]> | undefined;
};

/**
 * The tables of a read model, as its handlers see them. Every call sees the effects of all earlier
 * calls. The changes are committed together with the model's checkpoint.
 */
export interface Tables {
  /**
   * Returns a copy of the row with this primary key, or null. The values are those that PostgreSQL and
   * TypeORM would return, so a `numeric` is a rounded string. The row has every stored column, also those
   * with `select: false`. Relations are not loaded: a relation whose join column is not a property has
   * only the key of the related row.
   *
   * On some versions of Node, `pg` and TypeORM misread a JSON key that contains an escape sequence. This
   * method corrects that for `json` and `jsonb`, but not for arrays of those types or for `simple-json`.
   */
  get<Row extends object>(entity: EntityType<Row>, key: Partial<Row>): Promise<Row | null>;

  /**
   * Inserts the row, or replaces the whole row with the same primary key. A column that is left out
   * gets its default, or null. The row is copied, so changing it afterwards has no effect. If
   * PostgreSQL rejects the row, the event fails, even though this call has returned.
   */
  put<Row extends object>(entity: EntityType<Row>, row: RowToPut<Row>): void;

  /** Deletes the row with this primary key, if it exists. */
  delete<Row extends object>(entity: EntityType<Row>, key: Partial<Row>): void;

  /**
   * Returns the transaction's manager, for joins and any other SQL. The tables come first in its
   * `search_path`. The handler may mix its statements with `get`, `put` and `delete` until it
   * returns. Each statement writes and empties the buffer first, which makes a rebuild much slower.
   */
  manager(): Promise<EntityManager>;
}
