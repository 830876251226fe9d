import type { Decider, DomainEvent, RecordCommand, JsonRecordData } from '@metad/eventsourcing';
import { invariant, memoizeFactory } from '@metad/foundation';
import type { z } from 'zod';
import type { KindDeclaration } from '../index.js';
import {
  buildStandardCommands,
  commandValidators,
} from './standard-commands/command-definitions.js';
import { buildDeclaredCommands } from './declared-commands/command-definitions.js';
import { StandardCommandDecider } from './standard-commands/standard-command.decider.js';
import {
  SET_RECORD_COMMAND_NAME,
  type SetRecordCommandData,
} from './standard-commands/set-record.js';
import { buildPreconditionSchema, buildPlainPreconditions } from './expectation.js';
import type {
  CommandDefinition,
  KindDefinition,
  RecordValidators,
  SetRecordHandler,
} from './kind.js';

/**
 * Hand-written implementations of a kind's non-standard commands and events, which the declaration
 * marks as `rule`.
 */
interface CodedRules<V extends JsonRecordData, C extends RecordCommand, E extends DomainEvent> {
  readonly commands: readonly CommandDefinition[];
  readonly decider: Decider<V, C, E>;
  /**
   * Support for `SetRecord`, the administrative command that overwrites a record. `schema`
   * validates the complete record, and `restate` returns the events that overwrite it. Needed only
   * if the kind's records hold data that its declaration does not describe.
   */
  readonly whole?: { readonly schema: () => z.ZodType; readonly restate: SetRecordHandler<V> };
  /** The schemas of fields that are not declared, but that a precondition may name. */
  readonly expectable?: Readonly<Record<string, z.ZodType>>;
}

/**
 * Builds a runnable kind from its declaration and, optionally, the hand-written code for its
 * non-standard commands.
 */
export function buildKindDefinition<
  V extends JsonRecordData,
  C extends RecordCommand,
  E extends DomainEvent,
>(declaration: KindDeclaration, coded?: CodedRules<V, C, E>): KindDefinition {
  const declared = new StandardCommandDecider(declaration);
  const expectation = memoizeFactory(() => buildPreconditionSchema(declaration, coded?.expectable));
  const commands = [
    ...buildStandardCommands(declaration),
    ...buildDeclaredCommands(declaration),
    ...(coded?.commands ?? []),
  ];
  const isWhole = Object.keys(declaration.commands).length === commands.length;
  invariant(isWhole, 'every command of a kind must be declared and have a schema');
  // The cast is safe because a decider receives only its own kind's records and commands.
  const rules = coded?.decider as unknown as Decider | undefined;
  const restate = coded?.whole?.restate as SetRecordHandler | undefined;
  const form: RecordValidators = coded?.whole
    ? { plain: () => false, schema: coded.whole.schema }
    : commandValidators(declaration, 'put', 'stored');
  return {
    kind: declaration.kind,
    declaration,
    commands,
    form,
    expectation,
    plainExpectation: memoizeFactory(() => buildPlainPreconditions(declaration)),
    decide(state, command, context) {
      if (command.name === SET_RECORD_COMMAND_NAME) {
        const setting = command as RecordCommand<string, SetRecordCommandData>;
        return declared.set(state, setting, context, restate);
      }
      return rules !== undefined && declaration.commands[command.name] === 'rule'
        ? rules.decide(state, command, context)
        : declared.decide(state, command as RecordCommand<string, JsonRecordData>, context);
    },
    evolve: (value, event) => (rules === undefined ? null : rules.evolve(value, event)),
    expiryOf: (lease, record) => declared.expiryOf(lease, record),
  };
}
