import {
  collectFieldErrors,
  invalidArgumentError,
  DEFAULT_API_LIMITS,
  MAX_FIELD_ERRORS,
  MetadError,
  unknownFieldError,
  unknownNameError,
  type CommandWarning,
  type FieldError,
} from '@metad/contract';
import { isObject } from '@metad/foundation';
import { findDeclaredCommand, isLockKind } from '../index.js';
import {
  CHECK_STEP_NAME,
  findCheckStep,
  findGetStep,
  GET_STEP_NAME,
  isReadOnlyStep,
} from './check-step.js';
import { SET_RECORD_COMMAND_NAME } from './standard-commands/set-record.js';
import type { PartitionRouting } from './kind.js';
import type { KindRegistry, RegisteredCommand } from './registry/kind-registry.js';
import type { Fields } from './field-values.js';
import { knownFieldsErrors } from './known-fields.js';
import { checkBatchPatternWork, patternWork } from './patterns.js';

export { SET_RECORD_COMMAND_NAME };

/**
 * Name of the command that runs several commands atomically. Unlike other commands, it is not
 * specific to one kind of record.
 */
export const BATCH_COMMAND_NAME = 'Batch';

/** Name of the batch whose steps may belong to different partitions. */
export const TRANSACTION_COMMAND_NAME = 'Transaction';

/** A compiled-in kind may have a command named `Transaction`, which takes precedence. */
export const isTransaction = (registry: KindRegistry, command: string): boolean =>
  command === TRANSACTION_COMMAND_NAME && registry.command(command) === null;

/** Returns true for a batch or a transaction, whose steps are in `data.commands`. */
export const hasSteps = (registry: KindRegistry, command: string): boolean =>
  command === BATCH_COMMAND_NAME || isTransaction(registry, command);

/** A step of a batch or transaction, as the client sent it. */
export interface RequestStep {
  readonly command: string;
  readonly data: Data;
  readonly expect?: Data;
  readonly knownFields?: readonly string[];
  readonly ifExists?: boolean;
}

/** The steps of a transaction that belong to one partition. */
export interface PartSteps {
  readonly commands: readonly RequestStep[];
  /** The position of each of these steps in the whole transaction. */
  readonly positions: readonly number[];
}

export type ValidatedPart = PartSteps & Pick<ValidatedCommand, 'partition' | 'grows' | 'steps'>;

/** A validated command or batch, with its target partition and the individual commands to run. */
export interface ValidatedCommand {
  /** For a transaction, the partition of its first part. */
  readonly partition: number;
  /**
   * True if the command can add data. A command that cannot add data is accepted even when the
   * namespace is over quota or the disk is nearly full.
   */
  readonly grows: boolean;
  /** The commands to run, in order. The list has one element unless the request is a batch. */
  readonly steps: readonly ValidatedCommandStep[];
  /** Warnings for the command's reply. Absent if there are none. */
  readonly warnings?: readonly CommandWarning[];
  /**
   * Present only for a transaction over several partitions. The parts are in ascending order of
   * partition. All transactions lock in this order, which rules out deadlock.
   */
  readonly parts?: readonly ValidatedPart[];
}

export interface ValidatedCommandStep {
  readonly registered: RegisteredCommand;
  readonly data: Data;
}

type Data = Readonly<Record<string, unknown>>;
interface UncheckedRequest {
  readonly data: Data;
  readonly expect?: unknown;
  readonly knownFields?: unknown;
  readonly ifExists?: unknown;
}
type PartitionOf = (routing: PartitionRouting, namespace: string) => number;

/**
 * Validates a command, batch or transaction and finds its partition. Has no side effects.
 *
 * Throws INVALID_ARGUMENT with the first invalid fields, UNKNOWN_COMMAND, UNKNOWN_KIND, TOO_LARGE
 * for a batch above `batchCommandsMax`, or CROSS_PARTITION with the partition of every key.
 */
export function validateCommand(
  registry: KindRegistry,
  namespace: string,
  command: string,
  request: UncheckedRequest,
  partitionOf: PartitionOf,
): ValidatedCommand {
  if (command === BATCH_COMMAND_NAME) return checkBatch(registry, namespace, request, partitionOf);
  if (isTransaction(registry, command))
    return splitIntoParts(namespace, validateSteps(registry, request, 'transaction'), partitionOf);
  const registered = registry.command(command);
  if (registered === null) throw unknownNameError('UNKNOWN_COMMAND', command, namesIn(registry));
  registry.requireParentKind(registered.kind.kind);
  return checkOne(registered, namespace, request, partitionOf);
}

/**
 * Validates an internal `SetRecord` command, which clients cannot send, and finds its partition.
 * Throws UNKNOWN_KIND or INVALID_ARGUMENT.
 */
export function validateSetRecordCommand(
  registry: KindRegistry,
  namespace: string,
  request: UncheckedRequest,
  partitionOf: PartitionOf,
): ValidatedCommand {
  return checkOne(resolveSetRecord(registry, request.data), namespace, request, partitionOf);
}

/** Validates an administrative transaction, all of whose steps must be `SetRecord` commands. */
export function validateSetRecordSteps(
  registry: KindRegistry,
  namespace: string,
  request: UncheckedRequest,
  partitionOf: PartitionOf,
): ValidatedCommand {
  if (!isTransaction(registry, TRANSACTION_COMMAND_NAME)) {
    const reason = `is not possible, because a kind has a command named ${TRANSACTION_COMMAND_NAME}`;
    refuseIf([{ field: 'data.commands', reason }]);
  }
  const commands = stepsOf(request, 'transaction');
  const steps = commands.map((one, at): ValidatedCommandStep => {
    const field = `data.commands.${at}`;
    if (!isObject(one) || one['command'] !== SET_RECORD_COMMAND_NAME || !isObject(one['data'])) {
      throw invalidArgumentError([{ field, reason: 'must be a SetRecord command with data' }]);
    }
    refuseIf(unknownFieldErrors(one, field, STEP_FIELDS));
    return { registered: resolveSetRecord(registry, one['data']), data: one['data'] };
  });
  checkBatchPatternWork(
    steps.map(({ registered, data }) =>
      patternWork(registered.kind.declaration.fields, data['data']),
    ),
  );
  const all = { commands: commands as RequestStep[], steps };
  for (const [at, { registered }] of steps.entries()) {
    refuseIf(dataFaults(registered, all.commands[at] ?? {}, `data.commands.${at}.`));
    refuseIf(expectationFaults(registered, all.commands[at]?.expect, `data.commands.${at}.expect`));
  }
  return splitIntoParts(namespace, all, partitionOf);
}

function resolveSetRecord(registry: KindRegistry, data: Data): RegisteredCommand {
  if (isLockKind(data['kind'])) {
    const reason = 'cannot be _lock; change a lock with _AcquireLock or _ReleaseLock';
    throw invalidArgumentError([{ field: 'kind', reason }]);
  }
  registry.requireParentKind(data['kind'] as string);
  const registered = registry.setRecordCommand(data);
  if (registered !== null) return registered;
  const known = registry.kinds.map(({ kind }) => kind);
  throw unknownNameError('UNKNOWN_KIND', String(data['kind']), known);
}

function checkOne(
  registered: RegisteredCommand,
  namespace: string,
  request: UncheckedRequest,
  partitionOf: PartitionOf,
): ValidatedCommand {
  const { definition } = registered;
  const { data, expect } = request;
  const faults = dataFaults(registered, request, '');
  if (definition.report === undefined) {
    faults.push(...expectationFaults(registered, expect, 'expect'));
  } else if (expect !== undefined) {
    faults.push({ field: 'expect', reason: `is not possible with ${definition.name}` });
  }
  refuseIf(faults);
  const partition = partitionOf(definition.routing(namespace, data), namespace);
  return { partition, grows: mayGrow(registered, expect), steps: [{ registered, data }] };
}

function checkBatch(
  registry: KindRegistry,
  namespace: string,
  request: UncheckedRequest,
  partitionOf: PartitionOf,
): ValidatedCommand {
  const { commands, steps: checked } = validateSteps(registry, request, 'batch');
  const keys = checked.map(({ registered: { definition }, data }, at) => {
    const routing = definition.routing(namespace, data);
    const partition = partitionOf(routing, namespace);
    return { at, command: definition.name, key: routing.key, partition };
  });
  const partition = keys[0]?.partition ?? 0;
  if (keys.some((key) => key.partition !== partition)) {
    const message =
      'the commands of this batch belong to different partitions; send them as a Transaction';
    throw new MetadError('CROSS_PARTITION', message, { keys });
  }
  const grows = mayAnyGrow(checked, commands);
  const [one, other] = new Set(keys.map(({ key }) => key));
  if (one === undefined || other === undefined) return { partition, grows, steps: checked };
  return { partition, grows, steps: checked, warnings: [partitionKeysWarning(one, other)] };
}

function splitIntoParts(
  namespace: string,
  all: Pick<ValidatedPart, 'commands' | 'steps'>,
  partitionOf: PartitionOf,
): ValidatedCommand {
  const partitions = all.steps.map(({ registered, data }) =>
    partitionOf(registered.definition.routing(namespace, data), namespace),
  );
  const first = Math.min(...partitions);
  const whole = { partition: first, grows: mayAnyGrow(all.steps, all.commands), steps: all.steps };
  if (partitions.every((partition) => partition === first)) return whole;
  requireShortBatch(all.steps);
  const parts = [...new Set(partitions)]
    .sort((a, b) => a - b)
    .map((partition): ValidatedPart => {
      const isInPart = (_: unknown, at: number): boolean => partitions[at] === partition;
      const [steps, commands] = [all.steps.filter(isInPart), all.commands.filter(isInPart)];
      const positions = [...partitions.keys()].filter(isInPart);
      return { partition, grows: mayAnyGrow(steps, commands), steps, commands, positions };
    });
  return Object.assign(whole, { parts });
}

export const isLongBatch = (steps: readonly unknown[]): boolean =>
  steps.length > DEFAULT_API_LIMITS.shortBatchCommandsMax;

function requireShortBatch(steps: readonly unknown[]): void {
  if (!isLongBatch(steps)) return;
  const max = DEFAULT_API_LIMITS.shortBatchCommandsMax;
  const message = `the request has ${steps.length} commands; across partitions, batchCommandsMax is ${max}`;
  throw new MetadError('TOO_LARGE', message, { limit: 'batchCommandsMax', max });
}

/** The type of a request with steps, as error messages name it. */
type RequestType = 'batch' | 'transaction';

function validateSteps(
  registry: KindRegistry,
  request: UncheckedRequest,
  type: RequestType,
): Pick<ValidatedPart, 'commands' | 'steps'> {
  const commands = stepsOf(request, type);
  checkBatchPatternWork(commands.map((one) => patternWorkOfStep(registry, one)));
  const faults: FieldError[] = [];
  const steps = commands.map((one, at) => validateStep(registry, one, at, type, faults));
  refuseIf(faults);
  return { commands: commands as RequestStep[], steps: steps as ValidatedCommandStep[] };
}

const mayAnyGrow = (steps: ValidatedPart['steps'], commands: readonly RequestStep[]): boolean =>
  steps.some(({ registered }, at) => mayGrow(registered, commands[at]?.expect));

const mayGrow = ({ definition }: RegisteredCommand, expect: unknown): boolean =>
  definition.grows && definition.isRenewal?.(expect) !== true;

const partitionKeysWarning = (one: string, other: string): CommandWarning => ({
  code: 'BATCH_SPANS_PARTITION_KEYS',
  message:
    `the batch has records with different partition keys (${one} and ${other}), which share a ` +
    'partition only by chance; with other keys or another number of partitions, such a batch ' +
    'fails with CROSS_PARTITION; send a Transaction instead',
});

function stepsOf(request: UncheckedRequest, type: RequestType): unknown[] {
  const { commands } = request.data;
  const faults = unknownFieldErrors(request.data, 'data', ['commands']);
  for (const field of ['expect', 'knownFields', 'ifExists'] as const) {
    if (request[field] === undefined || request[field] === false) continue;
    faults.push({
      field,
      reason: `must be set on the individual commands, not on the ${type}`,
    });
  }
  if (!Array.isArray(commands) || commands.length === 0) {
    faults.push({ field: 'data.commands', reason: 'must be a list of at least one command' });
  }
  refuseIf(faults);
  const max = DEFAULT_API_LIMITS.batchCommandsMax;
  const list = commands as unknown[];
  if (list.length <= max) return list;
  const message = `the ${type} has ${list.length} commands; batchCommandsMax is ${max}`;
  throw new MetadError('TOO_LARGE', message, { limit: 'batchCommandsMax', max });
}

/** Returns the cost of matching the strings in a step, which need not be valid, against patterns. */
function patternWorkOfStep(registry: KindRegistry, step: unknown): number {
  if (!isObject(step) || typeof step['command'] !== 'string') return 0;
  const registered = registry.command(step['command']);
  const workOf = (fields: Fields | undefined): number =>
    fields === undefined ? 0 : patternWork(fields, step['data']);
  return workOf(registered?.definition.fields) + workOf(registered?.kind.declaration.keyPatterns);
}

function validateStep(
  registry: KindRegistry,
  one: unknown,
  at: number,
  type: RequestType,
  faults: FieldError[],
): ValidatedCommandStep | null {
  const path = `data.commands.${at}`;
  if (!isObject(one)) {
    faults.push({ field: path, reason: 'must be an object' });
    return null;
  }
  const { command, data, expect } = one;
  if (command === GET_STEP_NAME && type === 'batch') {
    const message = `a batch has no get step; send the steps as a ${TRANSACTION_COMMAND_NAME}`;
    throw new MetadError('UNKNOWN_COMMAND', message, { at });
  }
  const registered = isReadOnlyStep(command)
    ? resolveReadOnlyStep(registry, command as string, data, at)
    : typeof command === 'string'
      ? registry.command(command)
      : null;
  if (registered === null && typeof command === 'string' && !hasSteps(registry, command)) {
    throw unknownNameError('UNKNOWN_COMMAND', command, namesIn(registry), { at });
  }
  if (faults.length >= MAX_FIELD_ERRORS) return null;
  faults.push(...unknownFieldErrors(one, path, STEP_FIELDS));
  if (registered === null || registered.definition.report !== undefined) {
    faults.push({
      field: `${path}.command`,
      reason: `is not a command that is allowed in a ${type}`,
    });
    return null;
  }
  registry.requireParentKind(registered.kind.kind);
  if (command === CHECK_STEP_NAME && expect === undefined) {
    faults.push({ field: `${path}.expect`, reason: 'is required in a check step' });
  }
  faults.push(...expectationFaults(registered, expect, `${path}.expect`));
  faults.push(...dataFaults(registered, one, `${path}.`));
  return { registered, data: data as Data };
}

/** Finds the kind that a check or get step names. Throws INVALID_ARGUMENT or UNKNOWN_KIND. */
function resolveReadOnlyStep(
  registry: KindRegistry,
  name: string,
  data: unknown,
  at: number,
): RegisteredCommand {
  if (!isObject(data) || typeof data['kind'] !== 'string') {
    const reason = `must be an object with the kind and id of the record to ${name}`;
    throw invalidArgumentError([{ field: `data.commands.${at}.data`, reason }]);
  }
  const registered = (name === GET_STEP_NAME ? findGetStep : findCheckStep)(registry, data);
  if (registered !== null) return registered;
  const known = registry.kinds.map(({ kind }) => kind);
  throw unknownNameError('UNKNOWN_KIND', data['kind'], known, { at });
}

function unknownFieldErrors(given: Data, path: string, known: readonly string[]): FieldError[] {
  const faults: FieldError[] = [];
  for (const name in given) {
    if (faults.length === MAX_FIELD_ERRORS) break;
    if (!known.includes(name)) faults.push(unknownFieldError(`${path}.${name}`, known));
  }
  return faults;
}

/** Returns the first validation errors in a command's data, with paths from the request's root. */
function dataFaults(
  registered: RegisteredCommand,
  request: { readonly [Field in keyof UncheckedRequest]?: unknown },
  prefix: string,
): FieldError[] {
  const { definition } = registered;
  const { data, knownFields, ifExists = false } = request;
  const faults =
    definition.plain?.(data) === true
      ? []
      : collectFieldErrors(definition.schema, data, `${prefix}data`);
  if (ifExists !== false && (ifExists !== true || !isDeleteCommand(registered))) {
    const reason = ifExists === true ? 'is possible only in a delete' : 'must be true or false';
    faults.push({ field: `${prefix}ifExists`, reason });
  }
  return knownFields === undefined
    ? faults
    : knownFieldsErrors(registered, request, faults, prefix);
}

/** Returns true if a command deletes a whole record by its key. */
export const isDeleteCommand = ({ kind, definition: { name } }: RegisteredCommand): boolean =>
  kind.declaration.commands[name] === 'delete' ||
  findDeclaredCommand(kind.declaration, name)?.effect === 'delete' ||
  name === 'DropShardMap';

function expectationFaults({ kind }: RegisteredCommand, expect: unknown, path: string) {
  if (expect === undefined || kind.plainExpectation?.()(expect) === true) return [];
  return collectFieldErrors(kind.expectation(), expect, path);
}

function refuseIf(faults: readonly FieldError[]): void {
  if (faults.length > 0) throw invalidArgumentError(faults);
}

const STEP_FIELDS = ['command', 'data', 'expect', 'knownFields', 'ifExists'];

const namesIn = (registry: KindRegistry): string[] => [
  ...new Set([...registry.commandNames(), BATCH_COMMAND_NAME, TRANSACTION_COMMAND_NAME]),
];
