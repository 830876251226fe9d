/**
 * Definitions of all queries, and the filters of watches. A definition describes parameters,
 * routing and SQL, but runs nothing. Values from clients enter SQL only as bound parameters.
 */
export { queriesOf } from './coded-queries.js';
export { browseQuery } from './search/browse.js';
export { queryCatalogOf } from './query-catalog.js';
export type { QueryCatalog } from './query-catalog.js';
export { catchupParams } from './shared-queries.js';
export { decodeCursor, encodeCursor, queryHash } from './page-cursor.js';
export { dynamicKindTableShape, tableShapeOf } from './table.js';
export { HISTORY_START_EVENT } from './search/changed-since.js';
export {
  changeMatchesFilter,
  parseWatchFilter,
  partitionsForFilter,
  changeMatchesFields,
  recordMatchesFilter,
} from './watch-filter.js';
export type { WatchFilter } from './watch-filter.js';
export { withMetadataValueGetter } from './record-columns.js';
export type {
  BindSqlParameter,
  DispatchingQuery,
  QueryResultItem,
  ListQuery,
  CommandOutcomeQuery,
  QueryDefinition,
  RecordQuery,
  RowQuery,
  SqlRow,
} from './query-definition.js';
