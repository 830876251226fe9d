import type { QueryDefinition } from './query-definition.js';

/** The queries that one kind supports. */
export interface KindQueries {
  readonly kind: string;
  readonly queries: readonly QueryDefinition[];
  /**
   * Settings for the `CountBy` query: the SQL view to count rows in, and a map from each field that
   * can be grouped by to its column.
   */
  readonly counted: {
    readonly view: string;
    readonly fields: Readonly<Record<string, string>>;
  };
}
