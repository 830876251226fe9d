/**
 * Reads the data directories of release 0.1. `storage` reads its files, `state` replays its log
 * entries, and `rules` decides its commands, some of which the current rules decide differently.
 *
 * Every result must equal that of release 0.1; `test/system/backup/migrate/reader.long.spec.ts` compares the
 * two. The reader therefore shares with the current code only what stored data also depends on:
 * file names, the lock file, the content hash, the equality of JSON values and the format of times.
 */
export { openFirstReleaseSource } from './open-source.js';
export { SOURCE_KINDS } from './rules/kinds.js';
export { SourceError } from './source-error.js';
export type { SourceErrorCode } from './source-error.js';
export type {
  FirstReleaseSource,
  SourceAccepted,
  SourceChange,
  SourceCluster,
  SourceCommand,
  SourceEntry,
  SourceEvent,
  SourceOutcome,
  SourcePartition,
  SourceRecord,
  SourceRejected,
  SourceRememberedCommand,
  SourceReplay,
  SourceRequest,
  SourceSettings,
  SourceState,
  SourceValue,
} from './source-types.js';
