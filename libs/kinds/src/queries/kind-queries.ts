import type { QueryDefinition } from './query-definition.js';

/** The queries that one kind supports. */
export interface KindQueries {
  readonly kind: string;
  readonly queries: readonly QueryDefinition[];
  /** The view whose rows `CountBy` counts, and the column for each field it can group by. */
  readonly counted: {
    readonly view: string;
    readonly fields: Readonly<Record<string, string>>;
  };
}
