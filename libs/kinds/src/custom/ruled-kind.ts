import { invalidArgument, MetadError } from '@metad/contract';
import {
  reject,
  rejection,
  type Decision,
  type DomainEvent,
  type Rejection,
  type Value,
} from '@metad/eventsourcing';
import { recordKeyOf, type KindDeclaration } from '../index.js';
import { SET_RECORD } from '../rules/declared/set-record.js';
import { aboutRecord, commandsOf } from '../rules/commands.js';
import { kindOf } from '../rules/define-kind.js';
import type { CommandDefinition, KindDefinition } from '../rules/kind.js';
import { readKind, readNewKind } from '../rules/dynamic/read-kind.js';
import type { AnyRules, OwnKind, RuledKind } from './own-kind.js';

/** Hears what an application's rules threw: the command that they fail on is refused. */
export type OnFailure = (kind: string, command: string, error: unknown) => void;

/**
 * An application's kind with its rules in code. `others` are the kinds beside it. Throws
 * INVALID_ARGUMENT with every fault of the declaration.
 */
export function ruledKind(
  { rules, ...written }: RuledKind,
  others: readonly KindDeclaration[],
  onFailure: OnFailure = () => undefined,
): KindDefinition {
  const declared = readNewKind(written, others);
  const plain = kindOf(declared);
  if (rules === undefined) return plain;
  const { commands = {}, events = [] } = rules;
  refuseTaken(Object.keys(commands), events, [...others, declared]);
  const declaration: KindDeclaration = {
    ...declared,
    commands: { ...mapped(Object.keys(commands), 'rule'), ...declared.commands },
    // The declaration's own come last: the last event of an effect names what `Put` and `Patch` do.
    events: { ...mapped(events, 'put'), ...declared.events },
  };
  const own = Object.keys(commands).map((name) => formOf(name, written, commands, declared));
  const decide = decideBy(rules, plain, onFailure);
  return { ...kindOf(declaration, { commands: own, decider: { decide, evolve: noRule } }), decide };
}

const noRule = () => null;

const mapped = <T extends string>(names: readonly string[], to: T): Record<string, T> =>
  Object.fromEntries(names.map((name) => [name, to]));

const nameForm = /^[A-Z][a-zA-Z0-9]{0,63}$/;

function refuseTaken(
  commands: readonly string[],
  events: readonly string[],
  kinds: readonly KindDeclaration[],
): void {
  const faultsIn = (field: 'commands' | 'events', names: readonly string[]) =>
    names.flatMap((name) => {
      const owner = kinds.find((kind) => Object.hasOwn(kind[field], name));
      const reason =
        owner !== undefined
          ? `kind ${owner.kind} has one of this name`
          : nameForm.test(name)
            ? null
            : 'must begin with a capital and hold letters and digits, as ReserveGpus';
      return reason === null ? [] : [{ field: `rules.${field}.${name}`, reason }];
    });
  const faults = [...faultsIn('commands', commands), ...faultsIn('events', events)];
  if (faults.length > 0) throw invalidArgument(faults);
}

/** A command takes the key of its record, and fields that are declared as those of records are. */
function formOf(
  name: string,
  { kind, key }: OwnKind,
  commands: NonNullable<AnyRules['commands']>,
  declared: KindDeclaration,
): CommandDefinition {
  const written = { kind, about: name, key, fields: commands[name] };
  const form = faultsOf(`command ${name}`, () => readKind(written, []));
  const [definition] = commandsOf({ ...form, commands: { [name]: 'put' } });
  return { ...(definition as CommandDefinition), ...aboutRecord(declared) };
}

/** The same, where faults say what they are of. */
export function faultsOf<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof MetadError)) throw error;
    throw new MetadError(error.code, `${what}: ${error.message}`, error.details);
  }
}

function decideBy(
  rules: AnyRules,
  plain: KindDefinition,
  onFailure: OnFailure,
): KindDefinition['decide'] {
  const { kind, declaration } = plain;
  const misfitOf = misfitIn(plain);
  const stated = (type: string): boolean =>
    declaration.events[type] === 'put' || rules.events?.includes(type) === true;

  const checked = (decision: Decision, data: Value | null): Decision => {
    if (!decision.accepted) return decision;
    for (const event of decision.events) {
      if (!stated(event.type)) continue;
      const misfit = (data && misfitOf(event, data)) ?? rules.check?.(event.data) ?? null;
      if (misfit !== null) return { accepted: false, rejection: misfit };
    }
    return decision;
  };
  return (state, command, context) => {
    try {
      if (command.name === SET_RECORD) return checked(plain.decide(state, command, context), null);
      const own = rules.decide(state, command, context);
      if (own !== null) return checked(own, command.data as Value);
      // Where there is no record, the declaration says so of any command but `Put`.
      if (state.value === null || declaration.commands[command.name] !== undefined) {
        return checked(plain.decide(state, command, context), null);
      }
      throw new Error('decide answers null, but the declaration does not know this command');
    } catch (error) {
      // The text of an error differs between versions of Node, and results must not.
      onFailure(kind, command.name, error);
      const message = `the rules of ${kind} failed on this command; the log of a node says why`;
      return reject('RULE_VIOLATED', 'rules-failed', message);
    }
  };
}

/** What rules decide is checked as what clients send is: tables and clients rely on its form. */
function misfitIn({ declaration, form }: KindDefinition) {
  return ({ data }: DomainEvent, command: Value): Rejection | null => {
    const [issue] = form.schema().safeParse(data).error?.issues ?? [];
    const fault =
      issue !== undefined
        ? `${issue.path.join('.')} ${issue.message}`
        : recordKeyOf(declaration, data) === recordKeyOf(declaration, command)
          ? null
          : 'its key is not the one that the command names';
    if (fault === null) return null;
    const message = `the rules of ${declaration.kind} would make a record that is unfit: ${fault}`;
    return rejection('RULE_VIOLATED', 'record-fits', message);
  };
}
