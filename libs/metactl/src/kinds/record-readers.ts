// The two sources of the records that metactl checks against a changed declaration.
import { statSync } from 'node:fs';
import { isBeingDeleted, keyFieldsOf, recordKeyOf } from '@metad/kinds';
import { UsageError } from '@metad/terminal/errors.js';
import type { ImportRecord } from '../import/import-line.js';
import { guessImportFormat, openImportSource, readBytes } from '../import/import-source.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import { fetchQueryPages } from '../records/query-request.js';
import { resolveListQuery } from '../records/shape.js';
import type { MetactlSession } from '../session/metactl-session.js';
import type { RecordReader } from './record-check.js';

export const createClusterReader = (session: MetactlSession): RecordReader =>
  async function* (kinds) {
    for (const kind of kinds) {
      // A kind that the same input creates has no records.
      if ((await session.kinds.find(kind.kind)) === null) continue;
      const request = { params: {}, consistency: 'linearizable' };
      const progress = new ProgressBar(`reading ${kind.kind}`, 'records');
      let done = 0;
      try {
        for await (const { items } of fetchQueryPages(
          session,
          resolveListQuery(kind).query,
          request,
          Infinity,
          '_all',
        )) {
          for (const item of items) {
            if (!('data' in item))
              throw new UsageError(`the records of ${kind.kind} cannot be listed whole`);
            yield item as unknown as ImportRecord;
          }
          progress.update((done += items.length), Infinity);
        }
      } finally {
        progress.erase();
      }
    }
  };

/** The reader throws a `UsageError` with the line of anything that is not an exported record. */
export function createExportReader(
  { printer, namespaceOrNull }: MetactlSession,
  path: string,
): RecordReader {
  const expected = '--records needs the output of metactl export --as records';
  if (guessImportFormat(path, false) === 'csv') throw new UsageError(`${path}: ${expected}`);
  let isConsumed = false;
  return async function* (kinds) {
    if (isConsumed)
      throw new UsageError(
        `${path} can be read only once; save the export in a file to check several kinds`,
      );
    isConsumed = path === '-' || statSync(path, { throwIfNoEntry: false })?.isFile() === false;
    const missing = new Set(kinds);
    const lines = openImportSource({
      path,
      bytes: readBytes(path),
      format: 'ndjson',
      namespace: namespaceOrNull,
      mapping: null,
      kind: null,
    });
    for await (const { command: record, fault, fileLine } of lines) {
      if (record === null || 'command' in record)
        throw new UsageError(`${path}:${fileLine}  ${fault ?? expected}`);
      const kind = kinds.find((one) => one.kind === record.kind);
      if (kind === undefined) continue;
      if (
        kind.key.some((name) => !(name in record.data)) ||
        keyFieldsOf(kind, recordKeyOf(kind, record.data)) === null
      ) {
        throw new UsageError(
          `${path}:${fileLine}  the key fields ${kind.key.join(', ')} do not form a valid id`,
        );
      }
      if (isBeingDeleted(kind, record.data) && !Array.isArray(record.data['finalizers'])) {
        throw new UsageError(
          `${path}:${fileLine}  a record with deletingAt must list its finalizers`,
        );
      }
      missing.delete(kind);
      yield record;
    }
    for (const { kind } of missing)
      printer.note(`warning: ${path} has no records of the kind ${kind}`);
  };
}
