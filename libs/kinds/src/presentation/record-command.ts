import type { KindDeclaration } from '../declaration.js';

type Data = Readonly<Record<string, unknown>>;

/** The name of the command that makes a record again; undefined where no single one does. */
export const makerOf = ({ commands }: KindDeclaration): string | undefined =>
  Object.keys(commands).find((name) => ['merge', 'put'].includes(commands[name] ?? ''));

/** What the data of a record can hold. */
export const dataFieldsOf = ({ key, fields, ttl }: KindDeclaration): readonly string[] => [
  ...key,
  ...Object.keys(fields),
  ...(ttl === undefined ? [] : ['ttlMs']),
];

/** What makes a record with these data. Its owner and its history are not carried over. */
export function dataToMake(kind: KindDeclaration, data: Data): Data {
  const said = dataFieldsOf(kind).map((name) => [name, data[name]] as const);
  return Object.fromEntries(said.filter(([name, value]) => isSaid(kind, name, value)));
}

/** Labels and lists are empty where nothing is said; an empty object of JSON is a value. */
function isSaid({ fields }: KindDeclaration, name: string, value: unknown): boolean {
  if (value === undefined || value === null) return false;
  const isValue = typeof value !== 'object' || fields[name]?.type === 'json';
  return isValue || Object.keys(value).length > 0;
}
