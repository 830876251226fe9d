export { addRemedy, isConflict, isTransient } from './database-errors.js';
export {
  applyDifferences,
  compareTables,
  OutsideForeignKeyError,
  type RowDifference,
  type TableDifferences,
} from './differences.js';
export { findMetadata, nameOf } from './entity-checks.js';
export { TableBuffer, type WriteMode } from './table-buffer.js';
export { describeMismatch, type TablesDescription } from './table-description.js';
export { TableSet } from './table-set.js';
export type { EntityType, RowToPut, Tables } from './tables.js';
export { quoteName } from './sql.js';
