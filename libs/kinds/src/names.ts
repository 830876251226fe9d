import type { KindDeclaration } from './declaration.js';

type Data = Readonly<Record<string, unknown>>;

/** `gpu-pool` → `GpuPool`. */
export const pascal = (kind: string): string =>
  kind.replace(/(^|-)([a-z])/g, (_all, _dash, letter: string) => letter.toUpperCase());

interface Named {
  readonly kind: string;
  readonly plural?: string | undefined;
}

/** The queries that every kind has, by the names that clients use. */
export const queryNames = ({
  kind,
  plural = `${kind}s`,
}: Named): { get: string; list: string } => ({
  get: `Get${pascal(kind)}`,
  list: `List${pascal(plural)}`,
});

/**
 * What is hashed to find the partition of records that have these data; null where the partition
 * depends on more than that. `namespace` is null for all of them.
 */
export function partitionKeyOf(
  { partitionKey }: KindDeclaration,
  namespace: string | null,
  data: Data,
): string | null {
  let key = '';
  for (const [at, part] of partitionKey.split(/[{}]/).entries()) {
    const isName = at % 2 === 1;
    const value = isName ? (part === 'namespace' ? namespace : data[part]) : part;
    if (typeof value !== 'string' && typeof value !== 'number') return null;
    key += value;
  }
  return key;
}

/** The key of a record, as its data name it. */
export function recordKeyOf({ key }: KindDeclaration, data: Data): string {
  let id = `${data[key[0]] as string}`;
  for (let at = 1; at < key.length; at += 1) id += `/${data[key[at] as string] as string}`;
  return id;
}

/** The fields of the key that an id is made of; null for what no record of the kind can have. */
export function keyFieldsOf({ key, numbered = {} }: KindDeclaration, id: string): Data | null {
  const parts = id.split('/');
  if (parts.length !== key.length || parts.includes('')) return null;
  const fields = key.map((name, at) => {
    const part = parts[at] as string;
    return [name, Object.hasOwn(numbered, name) ? numberOf(part) : part] as const;
  });
  return fields.some(([, part]) => part === null) ? null : Object.fromEntries(fields);
}

/** Null where the text is not how the number is written in ids. */
const numberOf = (text: string): number | null =>
  /^(0|[1-9]\d{0,15})$/.test(text) ? Number(text) : null;

/** The parameter that filters by a field: of labels and lists it names one. */
export function filterNameOf({ fields }: Pick<KindDeclaration, 'fields'>, field: string): string {
  const type = fields[field]?.type;
  return type === 'labels' || type === 'list' ? field.replace(/s$/, '') : field;
}

/** Fields with an index of their own: those that a key begins with, and those that are said to. */
export const indexedFields = ({ key, fields, owner }: KindDeclaration): readonly string[] => [
  ...key.slice(0, -1),
  ...Object.keys(fields).filter((name) => fields[name]?.index === true),
  ...(owner === true ? ['owner'] : []),
];

/** Fields that lists can be ordered by: an index has their values in order. */
export const orderedFields = (kind: KindDeclaration): readonly string[] =>
  indexedFields(kind).filter((name) => {
    const type = kind.fields[name]?.type ?? 'id';
    return ['id', 'text', 'enum', 'integer'].includes(type);
  });

/** Fields that lists can be filtered by: also those that are indexed together. */
export const filteredFields = (kind: KindDeclaration): readonly string[] => [
  ...new Set([...indexedFields(kind), ...(kind.indexes ?? []).flat()]),
];
