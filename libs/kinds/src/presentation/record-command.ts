import type { KindDeclaration } from '../declaration.js';

type Data = Readonly<Record<string, unknown>>;

/** Returns the name of the command that recreates a record, or undefined if no single one can. */
export const createCommandName = ({ commands }: KindDeclaration): string | undefined =>
  Object.keys(commands).find((name) => ['merge', 'put'].includes(commands[name] ?? ''));

/** Returns the names of all fields that the data of a kind's records can contain. */
export const dataFieldsOf = ({ key, fields, ttl }: KindDeclaration): readonly string[] => [
  ...key,
  ...Object.keys(fields),
  ...(ttl === undefined ? [] : ['ttlMs']),
];

/** Returns the command data that recreates a record, without the record's owner or history. */
export function createCommandData(kind: KindDeclaration, data: Data): Data {
  const said = dataFieldsOf(kind).map((name) => [name, data[name]] as const);
  return Object.fromEntries(said.filter(([name, value]) => mustBeSent(kind, name, value)));
}

/**
 * Returns true if a value must be sent to recreate a record. Empty labels and lists are defaults
 * and are omitted, but an empty object in a `json` field is a real value.
 */
function mustBeSent({ fields }: KindDeclaration, name: string, value: unknown): boolean {
  if (value === undefined || value === null) return false;
  const isValue = typeof value !== 'object' || fields[name]?.type === 'json';
  return isValue || Object.keys(value).length > 0;
}
