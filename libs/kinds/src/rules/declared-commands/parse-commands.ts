// Parses the option `commands`. Stored declarations pass through this file too, so it compiles no expression.
import type { FieldError } from '@metad/contract';
import type { DeclaredCommand, DeclaredCommands } from '../../declaration.js';
import type { ValidatedKindProperties } from '../declaration-parser/declaration-schema.js';
import { parseFields } from '../declaration-parser/parse-fields.js';
import type { TakenNames } from '../registry/shared-names.js';

/** The commands, events and queries of metad that are derived from no kind's name. */
export const RESERVED_MESSAGE_NAMES: ReadonlySet<string> = new Set([
  'Batch',
  'Transaction',
  'SetRecord',
  'HistoryBegins',
  'LeaseProlonged',
  'HistoryLost',
  'RecordFound',
  'BatchesSince',
  'Browse',
  'Catchup',
  'ChangedSince',
  'CountBy',
  'Facets',
  'GetAsOf',
  'GetCommandOutcome',
  'GetHistory',
  'ListRoutes',
  'ListServices',
  'ListShards',
  'ResolveRoute',
  'ResolveShard',
]);

/** Returns undefined if the kind declares no command. Throws INVALID_ARGUMENT for a malformed input. */
export function parseDeclaredCommands(
  submitted: ValidatedKindProperties['commands'] = {},
): DeclaredCommands | undefined {
  const commands = Object.entries(submitted).map(
    ([name, { about, effect, input, require, set, event }]): [string, DeclaredCommand] => [
      name,
      {
        ...(about !== undefined && { about }),
        effect,
        input: parseFields(input, `commands.${name}.input`),
        ...(require && { require }),
        set,
        event,
      },
    ],
  );
  return commands.length === 0 ? undefined : Object.fromEntries(commands);
}

/**
 * Checks that the declared commands and their events have names of their own. `own` has the other
 * names of the kind. Several commands of the kind may have the same event.
 */
export function* commandNameErrors(
  commands: DeclaredCommands,
  own: readonly string[],
  taken: TakenNames,
): Generator<FieldError> {
  const userOf = (name: string): string | undefined => {
    if (RESERVED_MESSAGE_NAMES.has(name)) return 'metad itself uses';
    return own.includes(name) ? 'this kind already has' : taken.get(name);
  };
  for (const [name, { event }] of Object.entries(commands)) {
    const [field, user] = [`commands.${name}`, userOf(name)];
    if (user !== undefined) yield { field, reason: `needs the name ${name}, which ${user}` };
    const eventUser = Object.hasOwn(commands, event) ? 'a command already has' : userOf(event);
    if (eventUser !== undefined)
      yield { field: `${field}.event`, reason: `needs the name ${event}, which ${eventUser}` };
  }
}
