import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { subcommandWithClusterConnection } from '../action.js';
import { EXIT_CODES, UsageError } from '../../errors.js';
import {
  enumFlag,
  keyValueFlag,
  stringFlag,
  booleanFlag,
  integerFlag,
  type FlagValues,
} from '../flags.js';
import { parseKeyValueArguments } from '../input/assignments.js';
import { ProgressBar, formatRate } from '../output/progress.js';
import { sendCommand } from '../sending/send.js';
import { validateSubjectToken } from '../session/session.js';
import type { CsvMapping } from './import-line.js';
import { countLines, openImportSource } from './import-source.js';
import { loadImportState, saveImportState, type ImportCounts } from './import-state.js';
import { Importer } from './importer.js';

const concurrencyDefault = 64;
const patienceMsDefault = 60_000;

const FLAGS = {
  namespace: stringFlag(
    '<name>',
    'namespace for CSV rows and for lines that do not specify one',
    'n',
  ),
  format: enumFlag('<format>', 'input format: ndjson or csv (default: from the file extension)', [
    'ndjson',
    'csv',
  ]),
  command: stringFlag('<Command>', 'CSV: command to send for each row'),
  column: keyValueFlag('CSV: take a field from a column, as in field=column or labels.zone=column'),
  set: keyValueFlag('CSV: fields that have the same value in every row'),
  csvMap: stringFlag('<file>', 'CSV: JSON file with the command, namespace, columns and constants'),
  concurrency: integerFlag(
    '<n>',
    `maximum number of commands in flight (default: ${concurrencyDefault})`,
    1,
    4_096,
  ),
  patience: integerFlag(
    '<ms>',
    `timeout of each command, including retries (default: ${patienceMsDefault})`,
    1,
    86_400_000,
  ),
  label: stringFlag(
    '<text>',
    'label of this import; with a different label, the same lines are sent as new commands',
  ),
  state: stringFlag('<file>', 'file that stores the progress (default: next to the input file)'),
  restart: booleanFlag('ignore the saved progress and start at the first line'),
  failFast: booleanFlag('stop at the first rejected line'),
};
type Values = FlagValues<typeof FLAGS>;

/**
 * `metactl import commands.ndjson` sends the commands in a file. Running it again resumes an
 * interrupted import.
 */
export const importFile = subcommandWithClusterConnection(
  FLAGS,
  async (session, values, path = '') => {
    const { printer, namespaceOrNull: namespace } = session;
    const format = values.format ?? (path.endsWith('.csv') ? 'csv' : 'ndjson');
    const mapping = format === 'csv' ? mappingOf(values, namespace) : null;
    const kind = mapping === null ? null : await session.kinds.ofCommand(mapping.command);
    if (path !== '-' && !existsSync(path)) throw new UsageError(`file ${path} does not exist`);
    const files = filesOf(path, values);
    const before =
      values.restart || files.state === null ? null : await loadImportState(files.state);
    const header = format === 'csv' ? 1 : 0;
    const total = ((await countLines(path)) ?? header) - header;
    const progress = new ProgressBar(`import ${path}`, 'lines');
    // The client requires a namespace, but this one is never used: each imported line specifies its
    // own namespace.
    const client = await session.client({ namespace: 'metactl' });
    const { concurrency = concurrencyDefault, patience = patienceMsDefault, label = '' } = values;
    const importer = new Importer(
      async (own, ...command) =>
        sendCommand(client.in(validateSubjectToken('namespace', own)), ...command, patience),
      session.kinds,
      { concurrency, label, failFast: values.failFast === true },
      {
        onRejected: ({ number, text: line }, { code, message }) => {
          const refusal = { line: number, code, message, text: line };
          appendFileSync(files.rejected, `${JSON.stringify(refusal)}\n`);
        },
        onProgress: (settled, counts) =>
          progress.update(settled, Math.max(total, settled), noteOf(counts)),
        onState: async (state) => {
          if (files.state !== null) await saveImportState(files.state, state);
        },
      },
      before,
    );
    const isInterrupted = onInterrupt(() => importer.stop());
    const startedAt = performance.now();
    const { lines, counts } = await importer
      .run(openImportSource({ path, format, namespace, mapping, kind }))
      .finally(() => progress.end());
    const seconds = (performance.now() - startedAt) / 1_000;
    const perSecond = formatRate((lines - (before?.lines ?? 0)) / Math.max(seconds, 0.001));
    printer.record({ lines, ...counts, seconds: Number(seconds.toFixed(1)), perSecond });
    if (isInterrupted())
      printer.note('the import was interrupted: run the same command again to resume it');
    if (counts.rejected === 0) return;
    printer.note(`the rejected lines were written to ${files.rejected}`);
    process.exitCode = EXIT_CODES.rejected;
  },
);

function filesOf(path: string, values: Values): { state: string | null; rejected: string } {
  if (path === '-') return { state: values.state ?? null, rejected: 'import.rejected.ndjson' };
  return {
    state: values.state ?? `${path}.import-state.json`,
    rejected: `${path}.rejected.ndjson`,
  };
}

/** Builds the CSV mapping from the `--csv-map` file and the flags, which take precedence. */
function mappingOf(values: Values, given: string | null): CsvMapping {
  const file = values.csvMap === undefined ? {} : readMapping(values.csvMap);
  const columns = Object.fromEntries(
    (values.column ?? []).map((pair) => {
      const [field = '', column = ''] = pair.split(/=(.*)/s, 2);
      if (field === '' || column === '')
        throw new UsageError(`--column ${pair}: expected field=column`);
      return [field, column];
    }),
  );
  const command = values.command ?? file.command;
  const namespace = given ?? file.namespace;
  if (command === undefined) throw new UsageError('a CSV import requires --command or --csv-map');
  if (namespace === undefined)
    throw new UsageError(
      'a CSV import requires a namespace: pass -n, or set it in the --csv-map file',
    );
  return {
    command,
    namespace,
    columns: { ...file.columns, ...columns },
    constants: { ...file.constants, ...parseKeyValueArguments('--set', values.set ?? []) },
  };
}

function readMapping(file: string): Partial<CsvMapping> {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Partial<CsvMapping>;
  } catch (error) {
    throw new UsageError(`--csv-map ${file}: ${(error as Error).message}`);
  }
}

function noteOf({ duplicate, rejected }: ImportCounts): string {
  const notes = [];
  if (duplicate > 0) notes.push(`${duplicate} already applied`);
  if (rejected > 0) notes.push(`${rejected} rejected`);
  return notes.join(', ');
}

/**
 * Installs the Ctrl-C handler of an import. The first Ctrl-C stops the import after the commands in
 * flight have finished. A second Ctrl-C ends the process immediately.
 */
function onInterrupt(stop: () => void): () => boolean {
  let isInterrupted = false;
  process.once('SIGINT', () => {
    isInterrupted = true;
    process.exitCode = 130;
    stop();
  });
  return () => isInterrupted;
}
