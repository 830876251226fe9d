import { MetadError } from '@metad/contract';
import type { ErrorCode, FieldFault } from '@metad/contract';
import { recordText } from './record-text.js';
import { cellText, type Row } from './table.js';
import { CliError, EXIT, type ExitCode } from '../../errors.js';

/** Suggested next step for each error code. */
const HINTS: Partial<Record<ErrorCode, string>> = {
  UNKNOWN_COMMAND: 'commands are listed in docs/reference/commands.md and on each node at /docs',
  VERSION_CONFLICT: 'read the record again and retry if the change still applies',
  NO_LEADER: 'metactl cluster status shows which nodes are up',
  QUOTA_EXCEEDED: 'metactl quota list shows the quotas, and metactl quota set changes them',
  STORAGE_FULL: 'free up disk space or memory as described above; deletions are still accepted',
};

/**
 * Error details that are not printed because they are meant for programs. The message already
 * suggests the `nearest` name.
 */
const UNSAID: ReadonlySet<string> = new Set(['nearest', 'position']);

/** Hint for an invalid data field, which is usually caused by the syntax of `--set`. */
const DATA_HINT = 'write numbers and lists as key:=json, and nested fields with a dot (labels.a=b)';

/** Prints an error to stderr and sets the matching exit code. */
export function refuse(error: unknown): void {
  process.stderr.write(`metactl: ${errorText(error)}\n`);
  process.exitCode = exitCodeOf(error);
}

/** Formats an error for the terminal, with its code, message, details and a hint. */
export function errorText(error: unknown): string {
  if (!(error instanceof MetadError)) {
    return error instanceof Error ? error.message : String(error);
  }
  const { faults, ...rest } = error.details;
  const isList = Array.isArray(faults) && faults.length > 1;
  const lines = [`${error.code}: ${isList ? `${faults.length} errors` : error.message}`];
  if (isList) {
    for (const { field, reason } of faults as FieldFault[]) lines.push(`  ${field} ${reason}`);
  }
  for (const [key, value] of Object.entries(rest)) {
    if (UNSAID.has(key) || value === null) continue;
    if (key === 'records' && Array.isArray(value)) lines.push(...(value as Offending[]).map(told));
    else lines.push(`  ${key}: ${detailText(key, value)}`);
  }
  const hint = HINTS[error.code] ?? (isAboutData(faults) ? DATA_HINT : undefined);
  if (hint !== undefined) lines.push(`Hint: ${hint}`);
  return lines.join('\n');
}

const detailText = (key: string, value: unknown): string =>
  key === 'record' ? recordText(value as Row) : cellText(value);

/** A record that prevents a change, and the reason. */
interface Offending {
  readonly namespace: string;
  readonly id: string;
  readonly reason: string;
}
const told = ({ namespace, id, reason }: Offending): string => `  ${namespace}/${id}: ${reason}`;

const isAboutData = (faults: unknown): boolean =>
  Array.isArray(faults) &&
  (faults as FieldFault[]).some(
    ({ field, reason }) => field.startsWith('data.') && reason !== 'is required',
  );

function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CliError) return error.exitCode;
  if (!(error instanceof MetadError)) return EXIT.serverFault;
  if (error.code === 'OUTCOME_UNKNOWN') return EXIT.outcomeUnknown;
  if (error.code === 'UNAUTHENTICATED' || error.code === 'FORBIDDEN') return EXIT.notAllowed;
  // An expired deadline is a definite rejection of the command, although its HTTP status is 504.
  if (error.code === 'DEADLINE_EXCEEDED') return EXIT.rejected;
  return error.status >= 500 ? EXIT.serverFault : EXIT.rejected;
}
