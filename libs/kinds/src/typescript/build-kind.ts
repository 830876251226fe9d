import { LEVEL_OF, invalidArgumentError, invalidFieldError, MetadError } from '@metad/contract';
import {
  reject,
  rejection,
  type DecideContext,
  type Decision,
  type DomainEvent,
  type RecordCommand,
  type RecordState,
  type Rejection,
  type JsonRecordData,
} from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import { z } from 'zod';
import { recordKeyOf, withoutManagedFields, type KindDeclaration } from '../index.js';
import { SET_RECORD_COMMAND_NAME } from '../rules/standard-commands/set-record.js';
import {
  commandRoutingForKind,
  commandValidators,
  buildStandardCommands,
} from '../rules/standard-commands/command-definitions.js';
import { checkWrite } from '../rules/standard-commands/write-checks.js';
import { withOmittedStatus } from '../rules/standard-commands/lifecycle.js';
import {
  changesOnlyManagedFields,
  hasManagedFields,
} from '../rules/standard-commands/managed-values.js';
import {
  hasDeclaredDefaults,
  someField,
  withCanonicalTimes,
  withDefaults,
  type Fields,
} from '../rules/field-values.js';
import { declarationLevel } from '../rules/declaration-parser/declaration-level.js';
import { withRecordValidation } from '../rules/kind-changes/record-validation.js';
import { issuePath } from '../rules/field-rules.js';
import { isTraversedField } from '../rules/value-validator.js';
import { buildKindDefinition } from '../rules/build-kind-definition.js';
import type { CommandDefinition, KindDefinition } from '../rules/kind.js';
import {
  parseKindDeclaration,
  parseNewKindDeclaration,
} from '../rules/declaration-parser/parse-kind.js';
import type { UntypedKindRules, CustomKind, TypeScriptKind } from './define-kind.js';
import { withManagedEvents } from './managed-events.js';
import { parseTransientFields } from './transient-fields.js';

/**
 * Callback for an error that an application's own command logic throws. The command that caused the
 * error is rejected.
 */
export type CommandLogicErrorHandler = (kind: string, command: string, error: unknown) => void;

const NEEDS_APPLIED_KIND = 'is possible only in a kind that is applied with metactl kind apply';

/**
 * Builds a runnable kind (record type) from an application's declaration and command logic.
 * `others` are the kinds that already exist. Throws INVALID_ARGUMENT, listing every error in the
 * declaration.
 */
export function buildTypeScriptKind(
  { rules, ...written }: TypeScriptKind,
  others: readonly KindDeclaration[],
  onFailure: CommandLogicErrorHandler = () => undefined,
): KindDefinition {
  if (written.commands !== undefined)
    throw invalidFieldError('commands', `${NEEDS_APPLIED_KIND}; use rules.commands in TypeScript`);
  const declared = parseNewKindDeclaration(written, others);
  const { level, path } = declarationLevel({ ...written, apiGroup: undefined });
  // The other options from this level on describe changes, and only the log can say when those took place.
  // A secret field needs the active key, which is chosen when its kind is applied.
  if (level >= LEVEL_OF.computedFields) throw invalidFieldError(path, NEEDS_APPLIED_KIND);
  const plain = buildKindDefinition(declared);
  if (rules === undefined) return withMergeValidation(plain);
  const { commands = {}, events = [] } = rules;
  assertNamesAvailable(Object.keys(commands), events, [...others, declared]);
  const declaration: KindDeclaration = {
    ...declared,
    commands: { ...mapped(Object.keys(commands), 'rule'), ...declared.commands },
    // List the standard events after the application's events. `Put` and `Patch` commands emit the
    // last listed event that has the effect `put`, and that must be the standard event.
    events: { ...mapped(events, 'put'), ...declared.events },
  };
  const own = Object.keys(commands).map((name) => formOf(name, written, commands, declared));
  const decide = decideBy(rules, plain, own, onFailure);
  return withMergeValidation({
    ...buildKindDefinition(declaration, { commands: own, decider: { decide, evolve: noRule } }),
    decide,
  });
}

const hasTraversedFields = someField(isTraversedField);

/**
 * Makes a kind with nested or constrained fields validate each record that it writes. A valid patch
 * can still produce an invalid record, such as an object without a required field. So can a put that
 * creates a reconciled record without its required status.
 */
const withMergeValidation = (kind: KindDefinition): KindDefinition =>
  hasTraversedFields(kind.declaration.fields) || kind.declaration.reconciled === true
    ? withRecordValidation(kind)
    : kind;

/**
 * Fills in defaults for an application's rules. Fields that use nothing of feature level 3 are left
 * as they are, because the rules of old logs saw and wrote data without empty lists and labels.
 */
const withRuleDefaults = (fields: Fields, data: JsonRecordData): JsonRecordData =>
  hasDeclaredDefaults(fields) || hasTraversedFields(fields) ? withDefaults(fields, data) : data;

const noRule = () => null;

const mapped = <T extends string>(names: readonly string[], to: T): Record<string, T> =>
  Object.fromEntries(names.map((name) => [name, to]));

const nameForm = /^[A-Z][a-zA-Z0-9]{0,63}$/;

function assertNamesAvailable(
  commands: readonly string[],
  events: readonly string[],
  kinds: readonly KindDeclaration[],
): void {
  const faultsIn = (field: 'commands' | 'events', names: readonly string[]) =>
    names.flatMap((name) => {
      const owner = kinds.find((kind) => Object.hasOwn(kind[field], name));
      const reason =
        owner !== undefined
          ? `is already defined by kind ${owner.kind}`
          : nameForm.test(name)
            ? null
            : 'must begin with a capital letter and contain only letters and digits, such as ReserveGpus';
      return reason === null ? [] : [{ field: `rules.${field}.${name}`, reason }];
    });
  const faults = [...faultsIn('commands', commands), ...faultsIn('events', events)];
  if (faults.length > 0) throw invalidArgumentError(faults);
}

/** Builds the definition of a custom command, which takes the record's key plus its own fields. */
function formOf(
  name: string,
  { kind, key }: CustomKind,
  commands: NonNullable<UntypedKindRules['commands']>,
  declared: KindDeclaration,
): CommandDefinition {
  const written = { kind, about: name, key, fields: commands[name] };
  const form = withErrorPrefix(`command ${name}`, () => {
    parseTransientFields(written.fields ?? {}, 'fields', ['immutable']);
    return parseKindDeclaration(written, []);
  });
  const numbered = { ...declared.numbered, ...form.numbered };
  const keyPatterns = declared.keyPatterns ?? form.keyPatterns;
  const [standard] = buildStandardCommands({
    ...form,
    numbered,
    ...(keyPatterns && { keyPatterns }),
    commands: { [name]: 'put' },
  });
  const definition = { ...(standard as CommandDefinition), ...commandRoutingForKind(declared) };
  const inherited = Object.keys(numbered).filter((field) => form.numbered?.[field] === undefined);
  if (inherited.length === 0) return definition;
  return { ...definition, schema: acceptingDecimalStrings(inherited, definition.schema) };
}

/** Up to release 0.3, custom commands took integer key fields only as strings, which stay valid. */
const acceptingDecimalStrings = (fields: readonly string[], schema: z.ZodType): z.ZodType =>
  z.preprocess((data) => {
    if (!isObject(data)) return data;
    const converted = { ...data };
    for (const field of fields) {
      const text = data[field];
      if (typeof text === 'string' && String(Number(text)) === text)
        converted[field] = Number(text);
    }
    return converted;
  }, schema);

/** Calls `read` and prefixes the message of any `MetadError` that it throws with `what`. */
export function withErrorPrefix<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof MetadError)) throw error;
    throw new MetadError(error.code, `${what}: ${error.message}`, error.details);
  }
}

function decideBy(
  rules: UntypedKindRules,
  plain: KindDefinition,
  ownCommands: readonly CommandDefinition[],
  onFailure: CommandLogicErrorHandler,
): KindDefinition['decide'] {
  const { kind, declaration } = plain;
  const misfitOf = recordValidator(plain);
  const stated = (type: string): boolean =>
    declaration.events[type] === 'put' || rules.events?.includes(type) === true;

  const { fields } = declaration;
  const isManaged = hasManagedFields(declaration);
  const formerWriter = rules.enforceMoves === true ? 'rulesWithMoves' : 'rules';
  const commandFields = new Map(
    [...plain.commands, ...ownCommands].map((command) => [command.name, command.fields ?? {}]),
  );

  const inUtc = (declared: Fields, data: JsonRecordData, level: number): JsonRecordData =>
    level >= LEVEL_OF.richValues ? withCanonicalTimes(declared, data) : data;

  /** Converts a command's data to stored form. A patch gets no defaults, which would overwrite. */
  const normalizedData = (
    { name, data }: RecordCommand,
    stored: JsonRecordData | null,
    level: number,
  ): JsonRecordData => {
    const declared = commandFields.get(name) ?? {};
    const given = inUtc(declared, data as JsonRecordData, level);
    const verb = declaration.commands[name];
    if (verb === 'patch') return given;
    if (verb !== 'put' || !isManaged) return withRuleDefaults(declared, given);
    const written = withoutManagedFields(declaration, given);
    return withRuleDefaults(declared, withOmittedStatus(declaration, stored, written));
  };

  const checkRecord = (
    before: JsonRecordData | null,
    after: JsonRecordData,
    now: number,
  ): Rejection | null =>
    changesOnlyManagedFields(declaration, before, after)
      ? null
      : (rules.check?.(after, now) ?? null);

  const checked = (decision: Decision, value: JsonRecordData | null, now: number): Decision => {
    if (!decision.accepted) return decision;
    for (const event of decision.events) {
      const misfit = stated(event.type) ? checkRecord(value, event.data, now) : null;
      if (misfit !== null) return { accepted: false, rejection: misfit };
    }
    return decision;
  };

  /** Converts the records that the application's rules write to stored form. */
  const normalizedOwn = (decision: Decision, level: number): Decision => {
    if (!decision.accepted) return decision;
    const events = decision.events.map((event) =>
      stated(event.type)
        ? { ...event, data: withRuleDefaults(fields, inUtc(fields, event.data, level)) }
        : event,
    );
    return { ...decision, events };
  };

  /** Checks the records that the application's rules write. */
  const checkedOwn = (
    decision: Decision,
    { value, hasParent }: RecordState,
    command: JsonRecordData,
    context: DecideContext,
  ): Decision => {
    if (!decision.accepted) return decision;
    const { level, now } = context;
    const writer = level >= LEVEL_OF.boundTypeScriptRules ? 'standard' : formerWriter;
    let before = value;
    for (const event of decision.events) {
      if (declaration.events[event.type] === 'delete') before = null;
      if (!stated(event.type)) continue;
      const misfit = misfitOf(event, command, level) ?? checkRecord(before, event.data, now);
      if (misfit !== null) return { accepted: false, rejection: misfit };
      const state = { value: before, hasParent };
      const forbidden = checkWrite(writer, declaration, state, event.data, context);
      if (forbidden !== null) return forbidden;
      before = event.data;
    }
    return decision;
  };

  /** The application's rules must not hold up the rewrite that a change of a child kind needs. */
  const isRewrite = ({ name, data }: RecordCommand): boolean =>
    isManaged &&
    declaration.commands[name] === 'patch' &&
    Object.keys(data as JsonRecordData).length === declaration.key.length;

  return (state, command, context) => {
    try {
      const { name } = command;
      if (
        name === SET_RECORD_COMMAND_NAME ||
        declaration.commands[name] === 'finalize' ||
        isRewrite(command)
      ) {
        return checked(plain.decide(state, command, context), state.value, context.now);
      }
      const data = normalizedData(command, state.value, context.level);
      const value = state.value && withRuleDefaults(fields, state.value);
      const own = rules.decide({ ...state, value }, { ...command, data }, context);
      if (own !== null) {
        const normalized = normalizedOwn(own, context.level);
        const decision = isManaged
          ? withManagedEvents(plain, stated, normalized, state, { ...command, data }, context)
          : normalized;
        return checkedOwn(decision, { ...state, value }, data, context);
      }
      // The application's command logic returned no decision. Use the built-in logic if the command
      // is a standard one, such as put or delete. Also use it if the record does not exist, in
      // which case it rejects an application-defined command.
      if (state.value === null || declaration.commands[command.name] !== undefined) {
        return checked(plain.decide(state, command, context), state.value, context.now);
      }
      throw new Error(
        'decide() returned null for a custom command; it must accept or reject the command',
      );
    } catch (error) {
      // Leave the exception's message out of the rejection. The message can differ between Node.js
      // versions, and the rejection must be identical on all replicas.
      onFailure(kind, command.name, error);
      const message = `the rules of ${kind} failed on this command; the log of a node says why`;
      return reject('RULE_VIOLATED', 'rules-failed', message);
    }
  };
}

/**
 * Returns a function that validates a record produced by an application's own command logic. The
 * record must match the kind's schema, because SQL tables and clients rely on that schema.
 */
function recordValidator({ declaration, form }: KindDefinition) {
  const level2Form = commandValidators(declaration, 'put', 'level2');
  return ({ data }: DomainEvent, command: JsonRecordData, level: number): Rejection | null => {
    const { schema } = level >= LEVEL_OF.richValues ? form : level2Form;
    const [issue] = schema().safeParse(data).error?.issues ?? [];
    const fault =
      issue !== undefined
        ? `${issuePath(issue)} ${issue.message}`
        : recordKeyOf(declaration, data) === recordKeyOf(declaration, command)
          ? null
          : 'its key is not the one that the command names';
    if (fault === null) return null;
    const message = `the rules of ${declaration.kind} would make a record that is unfit: ${fault}`;
    return rejection('RULE_VIOLATED', 'record-fits', message);
  };
}
