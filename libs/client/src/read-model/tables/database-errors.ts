// Recognizes PostgreSQL's errors by their fields, because their messages depend on the server's language.

const UNIQUE_VIOLATION = '23505';
const EXCLUSION_VIOLATION = '23P01';
const INSUFFICIENT_PRIVILEGE = '42501';
/** A type or an operator does not exist, or an expression has a type of the same name in another schema. */
const UNRESOLVED_NAME = ['42704', '42883', '42804'];
/** The functions of the server that reject a statement because of row-level security. */
const ROW_SECURITY_ROUTINES = ['check_enable_rls', 'ExecWithCheckOptions'];

/** The classes of SQLSTATE for lost connections, conflicts, shortages, lock timeouts and shutdowns. */
const TRANSIENT_ERROR = /^(08|25|40|53|55P03|57P)/;

const fieldsOf = (error: unknown): Partial<Record<'code' | 'routine' | 'severity', string>> =>
  error ?? {};

/** Returns true for an error of PostgreSQL that repeating the transaction may mend. */
export function isTransient(error: unknown): boolean {
  const { code = '', severity } = fieldsOf(error);
  return severity !== undefined && TRANSIENT_ERROR.test(code);
}

/** Returns true if PostgreSQL has rejected a row because of another row. */
export const isConflict = (error: unknown): boolean =>
  [UNIQUE_VIOLATION, EXCLUSION_VIOLATION].includes(fieldsOf(error).code ?? '');

export const isUnresolvedName = (error: unknown): boolean =>
  UNRESOLVED_NAME.includes(fieldsOf(error).code ?? '');

/** Changes the error itself, because callers decide by its class and its fields. */
export function addRemedy(error: unknown, remedy: string): void {
  if (!(error instanceof Error) || error.message.endsWith(remedy)) return;
  const { message, stack } = error;
  error.message = `${message}. ${remedy}`;
  // The log shows the stack, which begins with a copy of the message.
  if (stack !== undefined) error.stack = stack.replace(message, () => error.message);
}

export function explainRowSecurity(error: unknown): void {
  const { code, routine = '' } = fieldsOf(error);
  if (code !== INSUFFICIENT_PRIVILEGE || !ROW_SECURITY_ROUTINES.includes(routine)) return;
  addRemedy(
    error,
    'A read model must reach all rows of its tables. Let its role own the table and run ' +
      'ALTER TABLE … NO FORCE ROW LEVEL SECURITY, or give the role BYPASSRLS',
  );
}
