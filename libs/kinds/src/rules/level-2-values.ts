import {
  LEVEL_OF,
  collectFieldErrors,
  invalidArgumentError,
  MetadError,
  type FieldError,
} from '@metad/contract';
import type { JsonRecordData } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import { isOptionalField } from '../index.js';
import { BATCH_COMMAND_NAME, type ValidatedCommand } from './check-command.js';
import { type Fields } from './field-values.js';
import { SET_RECORD_COMMAND_NAME } from './declared/set-record.js';
import { fieldSchema } from './field-rules.js';
import { level2JsonPatchSchema } from './fields.js';

/**
 * Throws INVALID_ARGUMENT if the cluster is below feature level 3 and a validated command contains
 * a time that is not in canonical form, or null inside a `json` value.
 */
export function checkValuesAtLevel(
  command: string,
  request: { readonly data: JsonRecordData; readonly expect?: unknown },
  { steps }: ValidatedCommand,
  level: number,
): void {
  if (level >= LEVEL_OF.richValues) return;
  const isBatch = command === BATCH_COMMAND_NAME;
  const requests = isBatch ? (request.data['commands'] as (typeof request)[]) : [request];
  const errors = steps.flatMap(({ registered: { kind, definition }, data }, at) => {
    const root = isBatch ? `data.commands.${at}.` : '';
    const { fields, commands } = kind.declaration;
    const isPatch = commands[definition.name] === 'patch';
    return [
      ...(command === SET_RECORD_COMMAND_NAME
        ? level2Errors(fields, data['data'], 'data.data', false)
        : level2Errors(definition.fields ?? {}, data, `${root}data`, isPatch)),
      ...level2Errors(fields, requests[at]?.expect, `${root}expect`, false),
    ];
  });
  if (errors.length === 0) return;
  const { code, message, details } = invalidArgumentError(errors);
  const hint = `feature level ${LEVEL_OF.richValues} accepts more, but the cluster is at level ${level}`;
  throw new MetadError(code, `${message} (${hint})`, details);
}

function level2Errors(fields: Fields, data: unknown, path: string, isPatch: boolean): FieldError[] {
  if (!isObject(data)) return [];
  return Object.entries(fields).flatMap(([name, field]) => {
    if (field.type !== 'time' && field.type !== 'json') return [];
    const value = data[name];
    if (value === undefined || value === null) return [];
    // A comparison in `expect` has its own feature level.
    if (field.type === 'time' && isObject(value)) return [];
    const mayRemove = isPatch && field.type === 'json' && isOptionalField(field);
    const schema = mayRemove ? level2JsonPatchSchema : fieldSchema(field, 'level2');
    return collectFieldErrors(schema, value, `${path}.${name}`);
  });
}
