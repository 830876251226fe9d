import { DEFAULT_API_LIMITS } from '@metad/contract';
import type { JsonRecordData } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import { z } from 'zod';
import { keyFieldsOf, partitionKeyOf, recordKeyOf } from '../../index.js';
import type { CommandDefinition, KindDefinition } from '../kind.js';

/**
 * Name of the command that directly overwrites or removes a record of any kind, ignoring the
 * allowed state transitions. Only administrative operations, such as undo, can issue it.
 */
export const SET_RECORD_COMMAND_NAME = 'SetRecord';

export interface SetRecordCommandData extends JsonRecordData {
  readonly kind: string;
  readonly id: string;
  /** The record's complete new data, or null to remove the record. */
  readonly data: JsonRecordData | null;
}

/** Returns the definition of the `SetRecord` command for one kind. */
export const setRecordCommandDefinition = (
  kind: KindDefinition,
  { data: record }: SetRecordCommandData,
): CommandDefinition<SetRecordCommandData> => ({
  name: SET_RECORD_COMMAND_NAME,
  kind: kind.kind,
  grows: record !== null,
  get schema() {
    return schemaFor(kind);
  },
  routing: (namespace, { id }) => {
    const { declaration } = kind;
    const key = partitionKeyOf(declaration, namespace, keyFieldsOf(declaration, id) ?? {});
    return { key: key ?? '', prefix: true };
  },
  recordKeys: ({ id }) => [id],
});

const schemaFor = memoizeByObject(({ declaration, form }: KindDefinition): z.ZodType => {
  const id = z.string().min(1).max(DEFAULT_API_LIMITS.keyBytesMax);
  const shape = { kind: z.literal(declaration.kind), id, data: form.schema().nullable() };
  const idForm = declaration.key.map((name) => `<${name}>`).join('/');
  return z.strictObject(shape).superRefine(({ id: said, data }, context) => {
    const fault = (path: string, message: string): void =>
      context.addIssue({ code: 'custom', path: [path], message });
    if (keyFieldsOf(declaration, said) === null) fault('id', `must have the form ${idForm}`);
    else if (data !== null && recordKeyOf(declaration, data as JsonRecordData) !== said) {
      fault('data', `must have key fields that match the id ${said}`);
    }
  });
});
