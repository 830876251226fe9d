import { copyData } from '../copy.js';
import type { ChangeMessage, GeneratedDeclaration, SnapshotMessage } from './watch-types.js';

type Data = Readonly<Record<string, unknown>>;

/**
 * Modifies an event by adding the declared fields that did not exist when the event was written.
 * The node supplies their values, because the client evaluates no expressions. Only a generated
 * declaration converts events.
 */
export function convertChange(change: ChangeMessage, kind: GeneratedDeclaration | undefined): void {
  if (kind?.keepUnknownFields !== true || kind.kind !== change.kind) return;
  const { type, data, record, before, computed } = change;
  addMissing(kind, before?.data, computed?.before);
  addMissing(kind, record?.data, computed?.record);
  if (kind.events?.[type] === 'put') addMissing(kind, data, record?.data);
}

/** Like `convertChange`, for a record of the base. A current record needs no conversion. */
export function convertSnapshot(
  { record, computed }: SnapshotMessage,
  kind: GeneratedDeclaration | undefined,
): void {
  if (kind?.keepUnknownFields !== true || kind.kind !== record.kind) return;
  addMissing(kind, record.data, computed?.record);
}

function addMissing(
  kind: GeneratedDeclaration,
  target: Data | undefined,
  source: Data | undefined,
): void {
  if (target === undefined || source === undefined) return;
  for (const name of Object.keys(kind.fields ?? {})) {
    if (Object.hasOwn(source, name) && !Object.hasOwn(target, name))
      Object.assign(target, copyData({ [name]: source[name] }));
  }
}
