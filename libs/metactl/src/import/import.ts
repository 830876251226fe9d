import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { subcommandWithClusterConnection } from '../action.js';
import { PinnedValueReport } from '../declarative/pinned-values.js';
import { readStoredRecord } from '../declarative/stored-record.js';
import { UsageError } from '@metad/terminal/errors.js';
import {
  enumFlag,
  keyValueFlag,
  stringFlag,
  booleanFlag,
  integerFlag,
  timeSpanFlag,
  type FlagValues,
} from '../flags.js';
import { parseKeyValueArguments } from '../input/assignments.js';
import { createTargetReader } from '../planner/conditions.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import { HISTORY_FLAGS, historyMetadataOf, requireValidMeta } from '../sending/send.js';
import { dataKindOf } from '../sending/declared-commands.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { BypassReport } from './bypass-report.js';
import { concurrencyMax, concurrencyMin } from './concurrency-window.js';
import { readCsvMappingFile } from './csv-mapping.js';
import type { CsvMapping, ImportLine } from './import-line.js';
import { ImportReport } from './import-report.js';
import { countLines, guessImportFormat, openImportSource } from './import-source.js';
import {
  loadImportState,
  saveImportState,
  type ImportCounts,
  type ImportState,
} from './import-state.js';
import { connectTarget, readerUntilDenied } from './import-target.js';
import { ImportCommandsChanged, Importer } from './importer.js';
import { createNamespaceCheck, findNamespaceFault } from './line-namespace.js';
import { LineSender } from './line-sender.js';
import { RepeatedKeyReport } from './repeated-key-report.js';
import { SecretGuard } from './secret-guard.js';
import { SecretLineDetector } from './secret-lines.js';

const patienceMsDefault = 60_000;

const FLAGS = {
  namespace: stringFlag(
    '<name>',
    'namespace for CSV rows and for lines that do not specify one',
    'n',
  ),
  into: stringFlag('<namespace>', 'namespace for all lines, instead of the one that they specify'),
  format: enumFlag(
    '<format>',
    'input format: ndjson (also JSON arrays) or csv (also .xlsx) (default: from the file extension)',
    ['ndjson', 'csv'],
  ),
  command: stringFlag('<Command>', 'CSV: command to send for each row'),
  column: keyValueFlag(
    'CSV: take a field from a column, as in field=column or labels.zone=column (default: match the header with the field names)',
  ),
  sheet: stringFlag('<name>', 'worksheet of an .xlsx workbook that has several'),
  set: keyValueFlag('CSV: fields that have the same value in every row'),
  csvMap: stringFlag('<file>', 'CSV: JSON file with the command, namespace, columns and constants'),
  keepSecrets: booleanFlag('keep the stored values of the secret fields that a line omits'),
  noBypass: booleanFlag(
    'reject an exported record that breaks a condition or cannot reach its enum values (default: write it, with a warning)',
  ),
  concurrency: integerFlag(
    '<n>',
    `maximum number of commands in flight (default: ${concurrencyMin} to ${concurrencyMax}, by the cluster's speed)`,
    1,
    4_096,
  ),
  patience: timeSpanFlag(
    'ms',
    `timeout of each command, including retries (default: ${patienceMsDefault})`,
    1,
    86_400_000,
  ),
  label: stringFlag(
    '<text>',
    'label of this import; with a different label, the same lines are sent as new commands',
  ),
  ...HISTORY_FLAGS,
  state: stringFlag('<file>', 'file that stores the progress (default: next to the input file)'),
  restart: booleanFlag('ignore the saved progress and start at the first line'),
  failFast: booleanFlag('stop at the first rejected line'),
  brief: booleanFlag(
    "ask for replies without events and records, which is faster; the server's interceptors then see neither",
  ),
  dryRun: booleanFlag('check each line against the current records without changing anything'),
};
type Values = FlagValues<typeof FLAGS>;

/**
 * `metactl import commands.ndjson` sends the commands or records in a file. Running it again resumes an
 * interrupted import.
 */
export const importFile = subcommandWithClusterConnection(
  FLAGS,
  async (session, values, path = '') => {
    requireValidMeta(historyMetadataOf(values).meta);
    // Only the lines in flight survive a minor garbage collection, and they end soon afterwards.
    // Helper threads and allocation in the old generation would cost more CPU time than they save.
    setFlagsFromString('--no-parallel-scavenge');
    setFlagsFromString('--no-allocation-site-pretenuring');
    const input = await prepareInput(session, values, path);
    const files = filesOf(path, values);
    const incarnation = await fetchIncarnation(session);
    const saved = await loadSavedState(files, values);
    // The salt outlives a restart, so that lines with secret values are deduplicated like all others.
    const salt = saved?.salt ?? randomUUID();
    const job = { session, values, input, files, incarnation, salt };
    if (saved === null || values.restart || saved.lines === 0) return runImport(job, null);
    let difference = findDifference(saved, values.label ?? '', incarnation);
    if (difference === null) {
      try {
        return await runImport(job, saved);
      } catch (error) {
        if (!(error instanceof ImportCommandsChanged)) throw error;
        if (path === '-') throw differentImport(files, 'another namespace or other columns');
        difference = 'another namespace or other columns';
      }
    }
    // A new import would overwrite the saved progress of the interrupted import.
    if (saved.finished !== true) throw differentImport(files, difference);
    session.printer.note(`the last import of this input had ${difference}, so all lines are sent`);
    return runImport(job, null);
  },
);

interface ImportInput {
  readonly path: string;
  /** The approximate number of lines, for the progress bar. */
  readonly total: number;
  /** Reads the input from its beginning. Standard input can be read only once. */
  open(): AsyncIterable<ImportLine>;
}

/** The files that an import writes. A dry run writes neither. */
interface ImportFiles {
  readonly state: string | null;
  readonly rejected: string | null;
}

interface ImportJob {
  readonly incarnation: string | undefined;
  readonly session: MetactlSession;
  readonly values: Values;
  readonly input: ImportInput;
  readonly files: ImportFiles;
  readonly salt: string;
}

/** `--restart` also replaces a state file that cannot be read. */
async function loadSavedState(
  { state }: ImportFiles,
  { restart }: Values,
): Promise<ImportState | null> {
  if (state === null) return null;
  return restart ? loadImportState(state).catch(() => null) : loadImportState(state);
}

async function prepareInput(
  session: MetactlSession,
  values: Values,
  path: string,
): Promise<ImportInput> {
  const { into = null } = values;
  const selected = session.namespaceOrNull;
  const namespace = into ?? selected;
  const hasCsvCommand = values.command !== undefined || values.csvMap !== undefined;
  const format = values.format ?? guessImportFormat(path, hasCsvCommand);
  const mapping = format === 'csv' ? await mappingOf(session, values, namespace) : null;
  const target = mapping?.namespace ?? into ?? values.namespace;
  const fault = target === undefined ? null : findNamespaceFault(target);
  if (fault !== null) throw new UsageError(fault);
  const kind =
    mapping && dataKindOf(await session.kinds.ofCommand(mapping.command), mapping.command);
  if (path !== '-' && !existsSync(path)) throw new UsageError(`file ${path} does not exist`);
  const header = format === 'csv' ? 1 : 0;
  const total = ((await countLines(path)) ?? header) - header;
  const warn = (text: string): void => session.printer.note(text);
  if (
    mapping === null &&
    (hasCsvCommand || values.column !== undefined || values.set !== undefined)
  ) {
    warn(
      'warning: the input is read as JSON, so --command, --column, --set and --csv-map are not used',
    );
  }
  const open = (): AsyncIterable<ImportLine> =>
    openImportSource({
      path,
      format,
      namespace,
      mapping,
      kind,
      sheet: values.sheet,
      note: warn,
      check: createNamespaceCheck({ selected, into, warn }),
    });
  return { path, total, open };
}

async function runImport(job: ImportJob, before: ImportState | null): Promise<void> {
  const { session, values, input, files, incarnation, salt } = job;
  const { patience = patienceMsDefault, label = '' } = values;
  const { brief = false, dryRun = false, failFast = false, keepSecrets = false } = values;
  // With --fail-fast, few lines should be in flight when one is rejected.
  const { concurrency = failFast ? concurrencyMin : undefined } = values;
  const target = await connectTarget(session, {
    timeoutMs: patience,
    wantsBrief: brief,
  });
  const progress = new ProgressBar(`import ${input.path}`, 'lines');
  const warn = (text: string): void => {
    progress.erase();
    session.printer.note(text);
  };
  const pinnedValues = new PinnedValueReport(warn);
  const repeatedKeys = new RepeatedKeyReport(warn);
  const guard = new SecretGuard(target, session.kinds, {
    keepSecrets,
    dryRun,
    readRecord: (address) => readStoredRecord(session, address),
    warn,
  });
  const readRecord = createTargetReader(session);
  const bypassReport = new BypassReport(readRecord, warn);
  const sender = new LineSender(guard, session.kinds, {
    label,
    salt,
    dryRun,
    noBypass: values.noBypass,
    bypassReport,
    readRecord,
    ...historyMetadataOf(values),
    warn,
    onPinnedValue: (warning) => pinnedValues.add(warning),
  });
  const report = new ImportReport(session.printer, files.rejected);
  let failedLine = null as ImportLine | null;
  const importer = new Importer(
    sender,
    session.kinds,
    {
      concurrency,
      failFast,
      readRecord: readerUntilDenied(session),
      secrets: new SecretLineDetector(session.kinds, target),
      salt,
    },
    {
      onRejected: (line, error) => report.addRejection(line, error),
      onSkipped: (line, record) => report.addSkipped(line, record),
      onAccepted: (line, kind) => repeatedKeys.add(line, kind),
      onFailed: (line) => (failedLine = line),
      onProgress: (settled, counts) =>
        progress.update(settled, Math.max(input.total, settled), noteOf(counts)),
      onState: async (state) => {
        if (files.state === null) return;
        await saveImportState(files.state, {
          ...state,
          label,
          ...(incarnation !== undefined && { incarnation }),
        });
      },
    },
    before,
  );
  // The first Ctrl-C stops the import after the commands in flight have finished. A second Ctrl-C
  // ends the process immediately.
  const interrupt = (): void => {
    process.exitCode = 130;
    importer.stop();
  };
  process.once('SIGINT', interrupt);
  const startedAt = performance.now();
  const after = await importer.run(input.open()).finally(() => {
    process.off('SIGINT', interrupt);
    pinnedValues.end();
    repeatedKeys.end();
    guard.end();
    bypassReport.end();
    progress.end();
    if (failedLine !== null) report.printFailure(failedLine, importer.counts);
  });
  const seconds = (performance.now() - startedAt) / 1_000;
  const { counts, emptyRows } = importer;
  report.printSummary({ before, after, counts, emptyRows, seconds });
  if (after.finished !== true && files.state !== null) {
    session.printer.note('the import was interrupted: run the same command again to resume it');
  }
}

/**
 * An import does not depend on the incarnation, so any error leaves it undefined:
 * the user may lack the permission, and commands are retried while no node is running.
 */
async function fetchIncarnation(session: MetactlSession): Promise<string | undefined> {
  const reply = await session.admin('_any', 'cluster', 'map').catch(() => null);
  const incarnation = reply?.['incarnation'];
  return typeof incarnation === 'string' ? incarnation : undefined;
}

/** Describes how the saved import is known to differ from this one, or returns null. */
function findDifference(
  saved: ImportState,
  label: string,
  incarnation: string | undefined,
): string | null {
  if ((saved.label ?? label) !== label) return 'another label';
  if (incarnation !== undefined && (saved.incarnation ?? incarnation) !== incarnation) {
    return 'another cluster as its target (or this one before a restore)';
  }
  return null;
}

const differentImport = ({ state }: ImportFiles, difference: string): UsageError =>
  new UsageError(
    `${state ?? ''} holds the progress of an import that had ${difference}; repeat that command ` +
      'to resume it, or pass --restart to send all lines',
  );

function filesOf(path: string, values: Values): ImportFiles {
  if (values.dryRun === true) return { state: null, rejected: null };
  if (path === '-') return { state: values.state ?? null, rejected: 'import.rejected.ndjson' };
  return {
    state: values.state ?? `${path}.import-state.json`,
    rejected: `${path}.rejected.ndjson`,
  };
}

/** Builds the CSV mapping from the `--csv-map` file and the flags, which take precedence. */
async function mappingOf(
  session: MetactlSession,
  values: Values,
  given: string | null,
): Promise<CsvMapping> {
  const file = values.csvMap === undefined ? {} : readCsvMappingFile(values.csvMap);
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
  const kind = dataKindOf(await session.kinds.ofCommand(command), command);
  return {
    command,
    namespace,
    columns: { ...file.columns, ...columns },
    constants: { ...file.constants, ...parseKeyValueArguments('--set', values.set ?? [], kind) },
  };
}

function noteOf({ duplicate, rejected }: ImportCounts): string {
  const notes = [];
  if (duplicate > 0) notes.push(`${duplicate} already applied`);
  if (rejected > 0) notes.push(`${rejected} rejected`);
  return notes.join(', ');
}
