import type { CommandRequest } from '@metad/contract';
import { hashContent, type ContentHash } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import { BATCH_COMMAND_NAME } from '@metad/kinds/rules';

/**
 * Returns the hash by which release 0.1 recognised the retry of a command. That release
 * ignored null fields, and a resource's field `type` was called `kind`.
 */
export function firstReleaseContentOf(
  namespace: string,
  command: string,
  request: CommandRequest,
): ContentHash {
  const { data, expect } = withOldFieldNames(request);
  const steps = request.data['commands'];
  if (command !== BATCH_COMMAND_NAME || !Array.isArray(steps)) {
    return hashContent({ namespace, command, data, expect });
  }
  const commands = (steps as readonly CommandFields[]).map(withOldFieldNames);
  return hashContent({ namespace, command, data: { ...request.data, commands }, expect });
}

interface CommandFields {
  readonly data?: unknown;
  readonly expect?: unknown;
}

const withOldFieldNames = (fields: CommandFields): CommandFields => ({
  ...fields,
  data: renameTypeToKind(fields.data),
  expect: renameTypeToKind(fields.expect),
});

/** Renames `type` to `kind`. No command of release 0.1 had a field called `type`. */
function renameTypeToKind(fields: unknown): unknown {
  if (!isObject(fields) || fields['type'] === undefined) return fields;
  const { type, ...others } = fields;
  return { ...others, kind: type };
}
