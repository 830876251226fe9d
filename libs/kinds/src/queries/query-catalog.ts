import { memoizeByObject } from '@metad/foundation';
import type { ActiveKinds } from '../rules/index.js';
import { queriesForKind } from './coded-queries.js';
import type { QueryDefinition } from './query-definition.js';
import { crossKindQueries } from './shared-queries.js';

/** Looks up query definitions by name. */
export class QueryCatalog {
  private readonly byName = new Map<string, QueryDefinition>();

  /** Throws if two queries have the same name. */
  constructor(definitions: readonly QueryDefinition[]) {
    for (const definition of definitions) {
      const { name } = definition;
      if (this.byName.has(name)) throw new TypeError(`two queries are named ${name}`);
      this.byName.set(name, definition);
    }
  }

  find(name: string): QueryDefinition | null {
    return this.byName.get(name) ?? null;
  }

  names(): readonly string[] {
    return [...this.byName.keys()].sort();
  }
}

/**
 * Returns the catalog of all queries that are available for a set of kinds. A kind's plural can
 * give its list query the name of a built-in query, such as `ListServices`. The built-in query then
 * keeps the name, and the kind's records can be listed with `Browse`.
 */
export const queryCatalogOf = memoizeByObject((kinds: ActiveKinds): QueryCatalog => {
  const declarations = kinds.declarationsWithLocks;
  const queries = declarations.flatMap((kind) => queriesForKind(kind).queries);
  const byName = new Map(queries.toReversed().map((query) => [query.name, query]));
  return new QueryCatalog([...byName.values(), ...crossKindQueries(declarations)]);
});
