import { once } from 'node:events';
import { MetadError } from '@metad/contract';
import { queryNames, secretFieldNames, type KindDeclaration } from '@metad/kinds';
import { LOGIN_HINT, NotPermitted, UsageError } from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { booleanFlag, enumFlag, stringFlag, type FlagValues } from '../flags.js';
import { commandsToRecreateRecord } from '../import/record-commands.js';
import { sortKindsParentsFirst } from '../kinds/parents-first.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import {
  isPermissionDeniedError,
  stripPluralSuffix,
} from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import {
  csvColumnsOf,
  formatCommandLines,
  formatCsvRows,
  formatRecordLine,
  type RecordItem,
} from './export-formats.js';
import { writeExportFile } from './export-output.js';
import { omitSecrets, revealSecrets } from './export-secrets.js';
import { QUERY_FLAGS_ANY_NAMESPACE, fetchQueryPages, buildQueryRequest } from './query-request.js';
import { resolveListQuery } from './shape.js';

const FORMATS = ['records', 'commands', 'csv'] as const;
const FLAGS = {
  as: enumFlag('<format>', 'export format: records (default), commands or csv', FORMATS),
  file: stringFlag('<path>', 'file to write (default: stdout)'),
  reveal: booleanFlag('write the clear values of secret fields'),
  omitSecrets: booleanFlag('write no values of secret fields'),
  ...QUERY_FLAGS_ANY_NAMESPACE,
};
type Values = FlagValues<typeof FLAGS>;

/**
 * Returns all record kinds. Parents and targets come first, because an import must create them
 * before their children and referrers.
 */
async function allKinds({ kinds }: MetactlSession): Promise<readonly KindDeclaration[]> {
  const listed = await kinds.list().catch((error: unknown) => {
    if (!isPermissionDeniedError(error)) throw error;
    throw new NotPermitted(
      `nothing was exported, because the kinds cannot be listed: ${(error as Error).message}`,
      `name the built-in kinds to export, such as tenants; otherwise ${LOGIN_HINT}`,
    );
  });
  const found = await Promise.all(listed.map(({ kind }) => kinds.find(String(kind))));
  return sortKindsParentsFirst(found.filter((kind) => kind !== null));
}

/**
 * Exports records. `metactl export -n prod --file prod.ndjson` writes a file for `metactl import`.
 */
export const exportRecords = subcommandWithRequestTimeout(
  FLAGS,
  async (session, values, ...words) => {
    const { as: format = 'records', file } = values;
    if (values.reveal && values.omitSecrets)
      throw new UsageError('pass either --reveal or --omit-secrets, not both');
    const kinds =
      words.length > 0
        ? sortKindsParentsFirst(await Promise.all(words.map((word) => session.kinds.named(word))))
        : await allKinds(session);
    if (format === 'csv' && kinds.length > 1) {
      session.printer.note(
        'the CSV has one table per kind, but metactl import reads one table per file: ' +
          'export each kind separately to import it',
      );
    }
    if (values.omitSecrets) for (const kind of kinds) warnOfRequiredSecrets(session, kind);
    const progress = new ProgressBar('export', 'records');
    let done = 0;
    async function* chunks(): AsyncGenerator<string> {
      for (const kind of kinds) {
        for await (const { text, records } of exportKind(session, values, kind, words)) {
          yield text;
          done += records;
          progress.update(done, done);
        }
      }
    }
    const mode = values.reveal ? 0o600 : undefined;
    await (file === undefined ? print(chunks()) : writeExportFile(file, chunks(), mode)).finally(
      () => progress.end(),
    );
    if (file !== undefined) session.printer.note(`${done} records written to ${file}`);
  },
);

function warnOfRequiredSecrets({ printer }: MetactlSession, kind: KindDeclaration): void {
  const required = secretFieldNames(kind).filter((name) => kind.fields[name]?.optional !== true);
  if (required.length === 0) return;
  printer.note(
    `warning: ${kind.kind} requires ${required.join(', ')}, so an import cannot create its records until you add values`,
  );
}

/** Writes with backpressure, so that output for a slow reader does not accumulate in memory. */
async function print(chunks: AsyncIterable<string>): Promise<void> {
  for await (const chunk of chunks) {
    if (chunk !== '' && !process.stdout.write(chunk)) await once(process.stdout, 'drain');
  }
}

/** The names of the items that the lists of these kinds return instead of whole records. */
const PARTS: ReadonlyMap<string, string> = new Map([
  ['shard-map', 'shard'],
  ['routing-table', 'route'],
]);

/** Yields the export of one kind in chunks, each with the number of records that it contains. */
async function* exportKind(
  session: MetactlSession,
  values: Values,
  kind: KindDeclaration,
  words: readonly string[],
): AsyncGenerator<{ text: string; records: number }> {
  const { as: format = 'records' } = values;
  if (format === 'records' && words.map(stripPluralSuffix).includes(PARTS.get(kind.kind) ?? '')) {
    session.printer.note(`these lines cannot be imported; export ${kind.kind}s for lines that can`);
    for await (const { items } of listPages(session, values, kind)) {
      yield { text: items.map(formatRecordLine).join(''), records: items.length };
    }
    return;
  }
  let formatRecord: (record: RecordItem) => string = formatRecordLine;
  if (format === 'commands') {
    formatRecord = (record) => formatCommandLines(kind, record, new Date());
  } else if (format === 'csv') {
    const columns = csvColumnsOf(kind, await hasOwnerWithTtl(session, values, kind));
    formatRecord = (record) => formatCsvRows(kind, columns, record);
    yield { text: `${columns.join(',')}\n`, records: 0 };
  }
  const blocked = { count: 0, example: '' };
  for await (const records of fetchRecords(session, values, kind)) {
    for (const record of records) {
      if (commandsToRecreateRecord(kind, record).transitions !== null) continue;
      blocked.count += 1;
      blocked.example ||= record.id;
    }
    yield { text: records.map(formatRecord).join(''), records: records.length };
  }
  if (blocked.count === 0) return;
  session.printer.note(
    `${blocked.count} records of ${kind.kind}, such as ${blocked.example}, cannot be created by ordinary ` +
      'commands because of their enum values; import them with --bypass',
  );
}

const listPages = (session: MetactlSession, values: Values, kind: KindDeclaration) =>
  fetchQueryPages(session, resolveListQuery(kind).query, buildQueryRequest(values, {}, [kind]));

async function hasOwnerWithTtl(
  session: MetactlSession,
  values: Values,
  kind: KindDeclaration,
): Promise<boolean> {
  if (kind.owner !== true) return false;
  for await (const { items } of listPages(session, values, kind)) {
    if (items.some((item) => item['ownedUntil'] !== undefined)) return true;
  }
  return false;
}

/**
 * Yields the whole records of a kind in pages. A shard map or routing table is read by its key,
 * because a filter or a concurrent change can leave gaps in the list of its parts.
 */
export async function* fetchRecords(
  session: MetactlSession,
  values: Values,
  kind: KindDeclaration,
): AsyncGenerator<readonly RecordItem[]> {
  const [keyField] = kind.key;
  let previous = '';
  for await (const { items } of listPages(session, values, kind)) {
    if (!PARTS.has(kind.kind)) {
      const records = items as unknown as readonly RecordItem[];
      if (values.reveal) yield await revealSecrets(session, kind, records);
      else yield values.omitSecrets ? records.map((record) => omitSecrets(kind, record)) : records;
      continue;
    }
    for (const { namespace, [keyField]: key } of items) {
      // The list is sorted by namespace and key, so the parts of one record are adjacent.
      const current = JSON.stringify([namespace, key]);
      if (current === previous) continue;
      previous = current;
      const request = buildQueryRequest({ ...values, where: [] }, { [keyField]: key });
      try {
        const { item } = await session.query(queryNames(kind).get, request, String(namespace));
        yield [item as unknown as RecordItem];
      } catch (error) {
        const wasRemoved = error instanceof MetadError && error.code === 'NOT_FOUND';
        if (!wasRemoved) throw error;
      }
    }
  }
}
