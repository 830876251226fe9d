import { copyData } from '../copy.js';
import type { ChangeMessage, GeneratedDeclaration } from './watch-types.js';

type Data = Readonly<Record<string, unknown>>;

/**
 * Modifies an event by adding the declared fields that did not exist when the event was written.
 * The node supplies their values, because the client evaluates no expressions. Only a generated
 * declaration converts events.
 */
export function convertChange(change: ChangeMessage, kind: GeneratedDeclaration | undefined): void {
  if (kind?.keepUnknownFields !== true || kind.kind !== change.kind) return;
  const addMissing = (target: Data | undefined, source: Data | undefined): void => {
    if (target === undefined || source === undefined) return;
    for (const name of Object.keys(kind.fields ?? {})) {
      if (Object.hasOwn(source, name) && !Object.hasOwn(target, name))
        Object.assign(target, copyData({ [name]: source[name] }));
    }
  };
  const { type, data, record, before, computed } = change;
  addMissing(before?.data, computed?.before);
  addMissing(record?.data, computed?.record);
  if (kind.events?.[type] === 'put') addMissing(data, record?.data);
}
