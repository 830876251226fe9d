// The history keeps the events of declared commands under their names and with their inputs. Generated
// classes follow the declaration, so a rebuild would miss or misread an event that it no longer describes.
import type { FieldError } from '@metad/contract';
import { isObject } from '@metad/foundation';
import {
  itemDeclaration,
  type DeclaredCommand,
  type FieldDeclaration,
  type KindDeclaration,
} from '../../declaration.js';
import { eventFormsOf, type EventForm } from '../../declared-commands.js';
import { isJsonEqual } from '@metad/eventsourcing';
import type { Fields } from '../field-values.js';

/** Returns an error for each event of `was` that `is` does not keep, unless it is among `dropped`. */
export function lostEventErrors(
  was: KindDeclaration,
  is: KindDeclaration,
  dropped: readonly string[],
): FieldError[] {
  const kept = eventFormsOf(is);
  const commands = { ...is.declaredCommands, ...is.retiredCommands };
  const formerCommands = { ...was.declaredCommands, ...was.retiredCommands };
  const errors = eventFormsOf(was).flatMap((form): FieldError[] => {
    const { command: name, event } = form;
    const misfits = kept.filter((one) => one.event === event).map((one) => findMisfit(form, one));
    if (dropped.includes(event) || misfits.includes(null)) return [];
    const loss =
      misfits.length === 0
        ? `no longer has the event ${event}, which the history may contain`
        : `changes the event ${event}, whose earlier instances ${misfits[0]}`;
    const command = commands[name];
    const entry = command
      ? `formerEvents: ${format([...(command.formerEvents ?? []), toFormerEvent(form, command)])}`
      : `${name}: ${format(toRetired(formerCommands[name] as DeclaredCommand))}`;
    const reason = `${loss}; add "${entry}", or give those events up with --drop-event ${event}`;
    return [{ field: command ? `commands.${name}` : 'commands', reason }];
  });
  return [...new Map(errors.map((error) => [error.reason, error])).values()];
}

const toFormerEvent = ({ event, input }: EventForm, command: DeclaredCommand): unknown =>
  isJsonEqual(input, command.input) ? event : { event, input };

const toRetired = ({ effect, input, event, formerEvents }: DeclaredCommand): object => ({
  retired: true,
  ...(effect !== 'update' && { effect }),
  ...(Object.keys(input).length > 0 && { input }),
  event,
  ...(formerEvents && { formerEvents }),
});

/** Formats a value as one line of YAML. */
function format(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(format).join(', ')}]`;
  if (isObject(value)) {
    const members = Object.entries(value).map(([name, one]) => `${format(name)}: ${format(one)}`);
    return members.length === 0 ? '{}' : `{ ${members.join(', ')} }`;
  }
  const isPlain =
    typeof value === 'string' && /^(?!(true|false|null|yes|no|on|off|y|n)$)[a-z]\w*$/i.test(value);
  return isPlain ? value : JSON.stringify(value);
}

/** Returns null if the inputs of an earlier event have the type that is generated for a present form. */
const findMisfit = (was: EventForm, is: EventForm): string | null =>
  findMisfitIn(was.input, is.input, 'input');

function findMisfitIn(was: Fields, is: Fields, path: string): string | null {
  for (const [name, field] of Object.entries(is)) {
    const [former, at] = [was[name], `${path}.${name}`];
    if (mayBeAbsent(former) && !mayBeAbsent(field)) return `may lack ${at}`;
    const misfit = former && findOtherType(former, field, at);
    if (misfit) return misfit;
  }
  return null;
}

const mayBeAbsent = (field: FieldDeclaration | undefined): boolean =>
  field === undefined || (field.optional === true && field.default === undefined);

/** Limits, patterns and the values of an enum may change, as they may for a field. */
const JSON_TYPES: Partial<Record<FieldDeclaration['type'], string>> = {
  enum: 'text',
  id: 'text',
  integer: 'number',
};

function findOtherType(was: FieldDeclaration, is: FieldDeclaration, path: string): string | null {
  if (is.type === 'json') return null;
  if (was.type === 'object' && is.type === 'object')
    return findMisfitIn(was.fields, is.fields, path);
  if ((was.type === 'list' || was.type === 'map') && is.type === was.type)
    return findOtherType(itemDeclaration(was), itemDeclaration(is), `${path}[]`);
  const isSame = (JSON_TYPES[was.type] ?? was.type) === (JSON_TYPES[is.type] ?? is.type);
  return isSame ? null : `have ${path} of type ${was.type}`;
}
