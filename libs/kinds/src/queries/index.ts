/**
 * Definitions of all queries, and the filters of watches. A definition describes parameters,
 * routing and SQL, but runs nothing. Values from clients enter SQL only as bound parameters.
 */
export { queriesOf } from './coded-queries.js';
export { browse } from './search/browse.js';
export { catalogOf } from './query-catalog.js';
export type { QueryCatalog } from './query-catalog.js';
export { catchupParams } from './shared-queries.js';
export { decodeCursor, encodeCursor, queryHash } from './page-cursor.js';
export { changingTableOf, tableOf } from './table.js';
export { HISTORY_BEGINS } from './search/changed-since.js';
export {
  changePasses,
  parseFilter,
  partitionsOf,
  passesFields,
  recordPasses,
} from './watch-filter.js';
export type { WatchFilter } from './watch-filter.js';
export { withCell } from './record-columns.js';
export type {
  Bind,
  ChosenQuery,
  Item,
  ListQuery,
  OutcomeQuery,
  QueryDefinition,
  RecordQuery,
  RowQuery,
  SqlRow,
} from './query-definition.js';
