// Finds what is valid in the declared commands of a kind, but probably unintended or a risk for applications.
import { canonicalJson } from '@metad/foundation';
import type { DeclaredCommand, KindDeclaration } from '../../declaration.js';
import { commandsThatSet, findDeclaredCommand } from '../../declared-commands.js';
import { computedFieldsOf } from '../computed-fields/computed-field.js';
import { assignedFieldOf, compiledCommandOf } from '../declared-commands/compile-command.js';
import { walkFields } from '../declaration-parser/parse-fields.js';

/** `was` and `is` are the kind before and after a change. Returns the warnings. */
export const reviewCommands = (was: KindDeclaration, is: KindDeclaration): string[] => [
  ...describeFrozenFields(is),
  ...describeUnstorableInputs(is),
  ...describeRemovedCommands(was, is),
  ...describeChangedEvents(was, is),
];

const commandsOf = (kind: KindDeclaration): [string, DeclaredCommand][] =>
  Object.entries(kind.declaredCommands ?? {});

/** A command that sets one field of a pair also changes the other. */
function* describeFrozenFields(kind: KindDeclaration): Generator<string> {
  const isSet = (name: string | undefined): boolean =>
    name !== undefined && commandsThatSet(kind, name).length > 0;
  for (const [name, { commandsOnly }] of Object.entries(kind.fields)) {
    if (commandsOnly !== true || isSet(name)) continue;
    if (isSet(computedFieldsOf(kind).all.find((one) => one.name === name)?.partner?.name)) continue;
    yield `the field ${name} of ${kind.kind} has commandsOnly, but no command sets it in an existing record, so it cannot change`;
  }
}

/** Finds the enum inputs that are copied into an enum which lacks some of their values. */
function* describeUnstorableInputs(kind: KindDeclaration): Generator<string> {
  for (const [name, command] of commandsOf(kind)) {
    for (const { path, source } of compiledCommandOf(kind, command).assignments) {
      if (source.type !== 'input') continue;
      const [input, field] = [command.input[source.name], assignedFieldOf(kind, path)];
      if (input?.type !== 'enum' || field?.type !== 'enum') continue;
      for (const value of input.values.filter((one) => !field.values.includes(one))) {
        yield (
          `the input ${source.name} of ${name} allows ${JSON.stringify(value)}, which is not a value of the field ${path} of ${kind.kind}; ` +
          `its values are ${field.values.join(', ')}`
        );
      }
    }
  }
}

function* describeRemovedCommands(was: KindDeclaration, is: KindDeclaration): Generator<string> {
  for (const [name, { event }] of commandsOf(was)) {
    const after = findDeclaredCommand(is, name);
    if (after === undefined)
      yield `${is.kind} removes the command ${name}; applications that still send it get UNKNOWN_COMMAND`;
    else if (after.event !== event)
      yield `${is.kind} changes the event of ${name} from ${event} to ${after.event}; the history keeps the old name, so handlers must list both`;
  }
}

/** Several commands may have one event, so its handlers already expect the inputs of each. */
function* describeChangedEvents(was: KindDeclaration, is: KindDeclaration): Generator<string> {
  for (const [name, command] of commandsOf(is)) {
    const former = commandsOf(was).filter(([, { event }]) => event === command.event);
    const [, closest] = former.find(([other]) => other === name) ?? former[0] ?? [];
    if (!closest || former.some(([, one]) => compareInputs(one, command).length === 0)) continue;
    yield (
      `${is.kind} changes the inputs of the event ${command.event}: ${name} ${compareInputs(closest, command).join(', ')}; ` +
      'the history keeps the old inputs, so handlers must accept both forms'
    );
  }
}

/** Returns one phrase for each input that differs in more than its description. */
function compareInputs(was: DeclaredCommand, is: DeclaredCommand): string[] {
  const [before, after] = [formsOf(was), formsOf(is)];
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((path) => {
    if (before.get(path) === after.get(path)) return [];
    if (!before.has(path)) return `adds ${path}`;
    return after.has(path) ? `changes ${path}` : `removes ${path}`;
  });
}

/** Maps the path of each input, at any depth, to its own options. */
const formsOf = ({ input }: DeclaredCommand): Map<string, string> =>
  new Map(
    [...walkFields(input, 'input')].map(([path, field]) => {
      const options = Object.entries(field).filter(
        ([option, value]) =>
          option !== 'about' &&
          option !== 'fields' &&
          (option !== 'of' || typeof value === 'string'),
      );
      return [path, canonicalJson(Object.fromEntries(options))];
    }),
  );
