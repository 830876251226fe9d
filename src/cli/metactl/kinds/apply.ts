import { MetadError, type FieldError, type KindOutcome } from '@metad/contract';
import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { FILE_BYTES_MAX, pathOrStdin, readTextFile } from '../../../files/text-file.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { EXIT_CODES, CliRejectedError, UsageError } from '../../errors.js';
import { createWarningPrinter } from '../output/file-warnings.js';
import { stringListFlag, booleanFlag } from '../flags.js';
import type { Printer } from '../output/printer.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { parseKindDeclarations, type KindDeclarationWithLocations } from './declaration-file.js';
import { findPrerequisites, sortDeclarations } from './declaration-order.js';

/** A kind declaration together with the name of its source file. */
export interface KindSource extends KindDeclarationWithLocations {
  readonly file: string;
  readonly kind?: unknown;
  readonly parent?: { readonly kind?: unknown } | undefined;
}

/**
 * Default timeout for changing the declaration of a record kind. It is long because the cluster
 * must validate the existing records and then distribute the change to every node.
 */
export const kindDeclarationChangeTimeoutMs = 30_000;

const FILES = {
  ...stringListFlag(
    '<paths...>',
    'YAML or JSON files, or - for stdin; separate multiple declarations with ---',
  ),
  short: 'f',
  isRequired: true as const,
};
const APPLY_FLAGS = {
  file: FILES,
  dryRun: booleanFlag('show what would change without changing it'),
};

/**
 * `metactl kind apply -f gpu-pool.yaml` applies the declarations in the files. If one fails
 * validation, none is applied.
 */
export const applyKinds = subcommandWithRequestTimeout(
  APPLY_FLAGS,
  async (session, { file: files = [], dryRun }) => {
    const sources = await sortDeclarations(sourcesIn(files), session.kinds);
    if (dryRun === true || sources.length > 1) {
      const planned = await planKinds(session, sources);
      if (dryRun === true) {
        printKindOutcomes(session.printer, planned, 'would be ');
        return;
      }
    }
    const done: KindOutcome[] = [];
    try {
      for (const source of sources) done.push(await applyKind(session, source));
    } finally {
      if (done.length > 0) printKindOutcomes(session.printer, done, '');
    }
  },
  kindDeclarationChangeTimeoutMs,
);

export const diffKinds = subcommandWithRequestTimeout(
  { file: FILES },
  async (session, { file: files = [] }) => {
    const sources = await sortDeclarations(sourcesIn(files), session.kinds);
    const planned = await planKinds(session, sources);
    printKindOutcomes(session.printer, planned, 'would be ');
    if (planned.some(({ outcome }) => outcome !== 'unchanged'))
      process.exitCode = EXIT_CODES.degraded;
  },
);

/** Reads the declarations from files. Throws a `UsageError` that lists every syntax error. */
function sourcesIn(files: readonly string[]): readonly KindSource[] {
  const faults: string[] = [];
  const sources = files.flatMap((path) => {
    const file = path === '-' ? '<stdin>' : path;
    const read = parseKindDeclarations(textOf(path), createWarningPrinter(file));
    faults.push(...read.faults.map(({ place, reason }) => `${file}:${place}  ${reason}`));
    return read.found.map((found): KindSource => {
      const { kind, parent } = (found.written ?? {}) as Pick<KindSource, 'kind' | 'parent'>;
      return { ...found, file, kind, parent };
    });
  });
  if (faults.length > 0)
    throw new UsageError(['the input is not valid YAML', ...faults].join('\n'));
  if (sources.length === 0)
    throw new UsageError(`no kind declaration was found in ${files.join(', ')}`);
  return sources;
}

function textOf(path: string): string {
  try {
    return readTextFile(pathOrStdin(path), FILE_BYTES_MAX.kinds);
  } catch (error) {
    throw new UsageError(`--file ${path}: ${(error as Error).message}`);
  }
}

/**
 * Performs a dry run of the kind declarations and returns the changes that they would make. If any
 * are invalid, throws one `CliRejectedError` that lists all their errors.
 */
export async function planKinds(
  session: MetactlSession,
  sources: readonly KindSource[],
): Promise<readonly KindOutcome[]> {
  const planned: KindOutcome[] = [];
  const faults: string[] = [];
  /**
   * Tracks the kinds in the input that cannot serve as a parent on the server yet, by name. The
   * value is true if the kind is valid but not created yet, and false if its declaration is
   * invalid.
   */
  const coming = new Map<unknown, boolean>();
  const changing: KindSource[] = [];
  for (const source of sources) {
    const parent = coming.get(source.parent?.kind);
    // Skip this kind, because the declaration of its parent kind is invalid and must be fixed
    // first.
    if (parent === false) {
      coming.set(source.kind, false);
      continue;
    }
    try {
      const prerequisites = findPrerequisites(source, changing);
      const one = await (parent === true && prerequisites.length === 0
        ? validateLocally(session, source, sources)
        : submit(session, source, true, prerequisites));
      planned.push(one);
      if (one.outcome !== 'unchanged') changing.push(source);
      if (one.outcome === 'created') coming.set(source.kind, true);
    } catch (error) {
      faults.push(...formatValidationErrors(error, source));
      coming.set(source.kind, false);
    }
  }
  if (faults.length > 0) throw rejectionError(faults);
  return planned;
}

/** Applies one declaration. Throws a `CliRejectedError` that locates each error in its file. */
export const applyKind = (session: MetactlSession, source: KindSource): Promise<KindOutcome> =>
  submitAndWait(session, source).catch((error: unknown) => {
    throw rejectionError(formatValidationErrors(error, source));
  });

/** Waits for managed fields to be rewritten, which can take longer than one request. */
async function submitAndWait(session: MetactlSession, source: KindSource): Promise<KindOutcome> {
  const first = await submit(session, source, false);
  if (first.usesManagedFields !== true) return first;
  session.printer.note(`waiting until the records of ${first.kind} are checked and rewritten`);
  let reply = first;
  while (reply.outcome === 'changing') reply = await submit(session, source, false);
  return { ...reply, outcome: 'changed', changes: first.changes };
}

const submit = (
  session: MetactlSession,
  { written }: KindSource,
  dryRun: boolean,
  prerequisites: readonly KindSource[] = [],
): Promise<KindOutcome> =>
  session.admin('_any', 'kind', 'apply', {
    written,
    dryRun,
    ...(prerequisites.length > 0 && { assume: prerequisites.map((each) => each.written) }),
  });

/**
 * Validates a kind declaration in metactl instead of on the server. Used when the parent kind is
 * declared in the same input and does not exist yet, so a dry run on the server would fail.
 */
async function validateLocally(
  session: MetactlSession,
  source: KindSource,
  sources: readonly KindSource[],
): Promise<KindOutcome> {
  const { kind } = await parseKindSource(session, source, sources);
  return { kind, outcome: 'created', changes: [] };
}

export async function parseKindSource(
  session: MetactlSession,
  { written, parent }: KindSource,
  sources: readonly KindSource[],
): Promise<KindDeclaration> {
  const { parseNewKindDeclaration: readNewKind } = await import('@metad/kinds/rules');
  if (parent === undefined) return readNewKind(written, BUILT_IN_DECLARATIONS);
  const above = sources.find(({ kind }) => kind === parent.kind);
  const of = above
    ? await parseKindSource(session, above, sources)
    : await session.kinds.find(String(parent.kind));
  return readNewKind(written, of === null ? BUILT_IN_DECLARATIONS : [...BUILT_IN_DECLARATIONS, of]);
}

const rejectionError = (faults: readonly string[]): CliRejectedError =>
  new CliRejectedError(['the kind declaration was rejected', ...faults].join('\n'));

/**
 * Formats each validation error with its file, line, column and field. Rethrows errors that are not
 * about the declaration.
 */
export function formatValidationErrors(error: unknown, source: KindSource): readonly string[] {
  const faults = error instanceof MetadError ? error.details['faults'] : undefined;
  if (!Array.isArray(faults)) throw error;
  return (faults as readonly FieldError[]).map(({ field, reason }) => {
    const path = field.replace(/^written\.?/, '');
    return [`${source.file}:${source.placeOf(path)}`, path, reason].filter(Boolean).join('  ');
  });
}

export function printKindOutcomes(
  printer: Printer,
  all: readonly KindOutcome[],
  outcomePrefix: string,
): void {
  if (printer.format !== 'table') {
    printer.value(all);
    return;
  }
  for (const { kind, outcome, changes, checksRecords, silent = [] } of all) {
    printer.text(`${kind} ${outcome === 'unchanged' ? 'unchanged' : `${outcomePrefix}${outcome}`}`);
    // Print the list of changed fields only for an existing kind. For a new kind, the list would
    // contain every field.
    if (outcome !== 'created') changes.forEach((change) => printer.text(`  ${changeText(change)}`));
    if (outcomePrefix !== '' && checksRecords === true)
      printer.text('  provided that all existing records satisfy the new declaration');
    if (silent.length > 0)
      printer.note(`these nodes have not confirmed the change yet: ${silent.join(', ')}`);
  }
}

const changeText = ({ field, before, after }: KindOutcome['changes'][number]): string => {
  if (before === undefined) return `+ ${field}  ${JSON.stringify(after)}`;
  if (after === undefined) return `- ${field}  ${JSON.stringify(before)}`;
  return `~ ${field}  ${JSON.stringify(before)} → ${JSON.stringify(after)}`;
};
