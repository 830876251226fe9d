/** Converts the details of errors to the rule ids and names of release 0.1. */
import type { FieldError } from '@metad/contract';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import type { FailedRequest } from '../../common/protocol-adapter.js';
import { flattenRecord, isNestedRecord, type OwnershipTtlLookup } from './flat-records.js';

type Data = Readonly<Record<string, unknown>>;

/** Release 0.1's rule ids, by kind and current rule id. */
const OLD_RULES = new Map([
  ['tenant record-exists', 'tenant-exists'],
  ['tenant removed-without-dependents', 'tenant-without-resources'],
  ['resource record-exists', 'resource-exists'],
  ['resource removed-unowned', 'resource-released-unowned'],
  ['resource claimed-when-free', 'ownership-claimed-when-free'],
  ['resource transferred-by-owner', 'ownership-transferred-by-owner'],
  ['resource released-by-owner', 'ownership-released-by-owner'],
  ['instance record-exists', 'instance-exists'],
]);

export interface ErrorFields {
  readonly message: string;
  readonly details: Data;
}

/** Returns the flat form of an error's details. Details that are flat already are unchanged. */
export function flattenErrorDetails(
  error: ErrorFields,
  request: FailedRequest,
  ttlOf: OwnershipTtlLookup,
): Data {
  const { rule, record, dependents, field, faults } = error.details;
  const kind = rejectedKind(error, request.name);
  const oldRule = OLD_RULES.get(`${kind} ${String(rule)}`);
  const details = { ...error.details };
  if (dependents !== undefined) delete details['children'];
  return {
    ...details,
    ...(oldRule !== undefined && { rule: oldRule }),
    ...(record !== undefined && { record: flattenRecord(record, ttlOf) }),
    ...(kind === 'tenant' && dependents !== undefined && { resources: dependents }),
    ...(kind === 'resource' && field === 'type' && { field: 'kind' }),
    ...(request.wasAdapted && Array.isArray(faults) && { faults: faults.map(withOldFieldName) }),
  };
}

/**
 * Returns the kind of the record that a rejected command addressed, or an empty string. The reply
 * to `GetCommandOutcome` does not name the command, so the record or the message must tell.
 */
function rejectedKind({ message, details }: ErrorFields, requestName: unknown): string {
  const { command = requestName, record } = details;
  const registered = typeof command === 'string' ? BUILT_IN_KINDS.command(command) : null;
  if (registered !== null) return registered.kind.kind;
  if (isNestedRecord(record)) return record.kind;
  return /^there is no (\S+) /.exec(message)?.[1] ?? '';
}

const withOldFieldName = (fault: FieldError): FieldError => ({
  ...fault,
  field: fault.field.replace(/\b(data|expect|params)\.type$/, '$1.kind'),
});
