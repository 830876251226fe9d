/** Translates commands of release 0.1, which called a resource's `type` field `kind`. */
import { isObject } from '@metad/foundation';
import { resourceKindDeclaration } from '@metad/kinds';
import { BATCH_COMMAND_NAME, TRANSACTION_COMMAND_NAME } from '@metad/kinds/rules';

const RESOURCE_COMMANDS = new Set<unknown>(Object.keys(resourceKindDeclaration.commands));

/**
 * Returns a command request in which the resource field `kind` is named `type`, in `data`, in
 * `expect` and in the steps of a batch or transaction. Returns the same object if nothing is
 * renamed. The request need not be valid.
 *
 * A program that repeats such a command with the current name then gets its first outcome.
 */
export function toCurrentCommand<Request extends CommandFields>(
  command: unknown,
  request: Request,
): Request {
  if (command !== BATCH_COMMAND_NAME && command !== TRANSACTION_COMMAND_NAME)
    return renameInCommand(command, request);
  const { data } = request;
  if (!isObject(data) || !Array.isArray(data['commands'])) return request;
  const given: unknown[] = data['commands'];
  const commands = given.map((step) =>
    isObject(step) ? renameInCommand(step['command'], step) : step,
  );
  if (commands.every((step, at) => step === given[at])) return request;
  return { ...request, data: { ...data, commands } };
}

interface CommandFields {
  readonly data?: unknown;
  readonly expect?: unknown;
}

function renameInCommand<Request extends CommandFields>(
  command: unknown,
  request: Request,
): Request {
  if (!RESOURCE_COMMANDS.has(command)) return request;
  const data = command === 'AssignResource' ? renameKindToType(request.data) : request.data;
  const expect = renameKindToType(request.expect);
  if (data === request.data && expect === request.expect) return request;
  return { ...request, data, ...(expect !== undefined && { expect }) };
}

/**
 * Renames an object's property `kind` to `type`. An object in which the two properties have
 * different values is returned unchanged.
 */
export function renameKindToType(fields: unknown): unknown {
  if (!isObject(fields) || fields['kind'] === undefined) return fields;
  const { kind, ...others } = fields;
  return 'type' in others && others['type'] !== kind ? fields : { ...others, type: kind };
}
