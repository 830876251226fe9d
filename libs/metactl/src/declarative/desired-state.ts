// `apply`, `edit` and `undo` compare and write only the desired state of a record. The managed
// fields belong to metad, and the status of a reconciled record belongs to its reconciler.
import type { CommandPrecondition, RecordBody } from '@metad/contract';
import {
  desiredStateOf,
  isOptionalField,
  withoutManagedFields,
  type KindDeclaration,
} from '@metad/kinds';
import { convertsRecords, hasManagedFields, withOmittedCommandsOnly } from '@metad/kinds/rules';
import { convertedData } from './computed-data.js';
import type { RecordData } from './record-document.js';

/** Returns true if metad itself gives the records of a kind new versions with the same desired state. */
export const isRewrittenByServer = (kind: KindDeclaration): boolean =>
  hasManagedFields(kind) || convertsRecords(kind) || kind.includes !== undefined;

/** Returns the part of `data` that may replace a stored record. A new record gets its status too. */
export const writableData = (
  kind: KindDeclaration,
  data: RecordData,
  stored: RecordBody | null,
): RecordData => (stored === null ? withoutManagedFields(kind, data) : desiredStateOf(kind, data));

/**
 * Returns the data with which a document replaces a stored record. A field with `commandsOnly` that the
 * document omits keeps its value, even if a put would have to give it.
 */
export const replacementData = (
  kind: KindDeclaration,
  data: RecordData,
  stored: RecordBody | null,
): RecordData =>
  withOmittedCommandsOnly(
    kind,
    stored && convertedData(kind, stored.data),
    writableData(kind, data, stored),
  );

/** Returns the stored status if a command must repeat it, because the field is required. */
export function requiredStatusOf(kind: KindDeclaration, stored: RecordBody | null): RecordData {
  const { status } = kind.fields;
  const isRequired = kind.reconciled === true && status !== undefined && !isOptionalField(status);
  return isRequired && stored !== null ? { status: stored.data['status'] } : {};
}

/**
 * Returns a precondition that holds until the desired state of a record changes. The version does
 * not serve for a kind with managed fields: a busy parent gets a new one faster than a retry can
 * read it. With `includes`, the generation does not serve either, because the caller's own writes of
 * children raise it.
 */
export function expectSameDesiredState(
  kind: KindDeclaration,
  stored: RecordBody | null,
): CommandPrecondition {
  if (stored === null) return { absent: true };
  const { version, data } = stored;
  if (!hasManagedFields(kind) && kind.includes === undefined) return { version };
  if (kind.reconciled === true && kind.includes === undefined) {
    // A record lacks its generation until it is rewritten after a change of its kind.
    return data['generation'] === undefined ? { version } : { generation: data['generation'] };
  }
  const values = Object.keys(kind.fields).map((name) => [name, data[name] ?? null] as const);
  const expected = desiredStateOf(kind, Object.fromEntries(values));
  return Object.keys(expected).length > 0 ? expected : { exists: true };
}
