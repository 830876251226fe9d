import { MetadError } from '@metad/contract';
import type { ErrorCode, FieldError } from '@metad/contract';
import { escapeControlCharacters, escapeControlCharactersInLines } from '@metad/foundation';
import { writeAtLevel } from '@metad/terminal/journal.js';
import { formatRecordSummary } from './record-text.js';
import { formatTableCell, type OutputTableRow } from './table.js';
import {
  CliError,
  EXIT_CODES,
  LOGIN_HINT,
  NotPermitted,
  type ExitCode,
} from '@metad/terminal/errors.js';

/** Suggested next step for each error code. */
const HINTS: Partial<Record<ErrorCode, string>> = {
  UNKNOWN_COMMAND:
    'commands are listed in docs/reference/commands-and-events.md and on each node at /docs',
  VERSION_CONFLICT: 'read the record again and retry if the change still applies',
  NO_LEADER: 'metactl cluster status shows which nodes are up',
  QUOTA_EXCEEDED: 'metactl quota list shows the quotas, and metactl quota set changes them',
  STORAGE_FULL: 'free up disk space or memory on the node; deletions are still accepted',
};

/**
 * Error details that metactl does not print, because they are meant for programs. `nearest` is a
 * spelling suggestion that the error message already includes.
 */
const HIDDEN_DETAILS: ReadonlySet<string> = new Set(['nearest', 'position']);

/**
 * Hint that metactl prints when a command's data field is invalid. The usual cause is wrong syntax
 * in `--set`.
 */
const DATA_HINT = 'write numbers and lists as key:=json, and nested fields with a dot (labels.a=b)';

/** Prints an error to stderr and sets the matching exit code. */
export function printErrorAndSetExitCode(error: unknown): void {
  writeAtLevel(process.stderr, 'error', `metactl: ${formatCliError(error)}\n`);
  process.exitCode = exitCodeOf(error);
}

/** Formats an error for the terminal, with its code, message, details and a hint. */
export function formatCliError(error: unknown): string {
  if (error instanceof NotPermitted)
    return escapeControlCharactersInLines(`${error.message}\nHint: ${error.hint}`);
  if (!(error instanceof MetadError)) {
    return escapeControlCharactersInLines(error instanceof Error ? error.message : String(error));
  }
  const { faults, ...rest } = error.details;
  const isList = Array.isArray(faults) && faults.length > 1;
  const lines = [`${error.code}: ${isList ? `${faults.length} errors` : error.message}`];
  if (isList) {
    for (const { field, reason } of faults as FieldError[]) lines.push(`  ${field} ${reason}`);
  }
  for (const [key, value] of Object.entries(rest)) {
    if (HIDDEN_DETAILS.has(key) || value === null) continue;
    // The message already names the record that lacks room.
    if (key === 'target' && rest['rule'] === 'capacity') continue;
    if (key === 'records' && Array.isArray(value))
      lines.push(...(value as Offending[]).map(formatOffendingRecord));
    else lines.push(`  ${key}: ${detailText(key, value)}`);
  }
  const hint = hintOf(error);
  if (hint !== undefined) lines.push(`Hint: ${hint}`);
  return lines.map(escapeControlCharacters).join('\n');
}

function hintOf({ code, details: { reason, faults } }: MetadError): string | undefined {
  // The client library gives this reason if the broker has denied the request's subject.
  if (code === 'FORBIDDEN' && reason === 'forbidden') return LOGIN_HINT;
  return HINTS[code] ?? (isAboutData(faults) ? DATA_HINT : undefined);
}

const detailText = (key: string, value: unknown): string =>
  key === 'record' ? formatRecordSummary(value as OutputTableRow) : formatTableCell(value);

/** An existing record that caused a change to be rejected, and the reason. */
interface Offending {
  readonly namespace: string;
  readonly id: string;
  readonly reason: string;
}
const formatOffendingRecord = ({ namespace, id, reason }: Offending): string =>
  `  ${namespace}/${id}: ${reason}`;

const isAboutData = (faults: unknown): boolean =>
  Array.isArray(faults) &&
  (faults as FieldError[]).some(
    ({ field, reason }) => field.startsWith('data.') && reason !== 'is required',
  );

function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CliError) return error.exitCode;
  if (!(error instanceof MetadError)) return EXIT_CODES.serverFault;
  if (error.code === 'OUTCOME_UNKNOWN') return EXIT_CODES.outcomeUnknown;
  if (error.code === 'UNAUTHENTICATED' || error.code === 'FORBIDDEN') return EXIT_CODES.notAllowed;
  // `DEADLINE_EXCEEDED` guarantees that the command was not applied, so it counts as a rejection
  // even though its HTTP status is 504.
  if (error.code === 'DEADLINE_EXCEEDED') return EXIT_CODES.rejected;
  return error.status >= 500 ? EXIT_CODES.serverFault : EXIT_CODES.rejected;
}
