// Recovers the form of a YAML file from a generated declaration, because kinds change in that form.
import { MetadError } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import type { FieldDeclaration, KindDeclaration } from '@metad/kinds';
import { parseKindDeclaration, type RawKindDeclaration, consumedNameOf } from '@metad/kinds/rules';

const CLIENT_OPTIONS = ['keepUnknownFields', 'replacedFields', 'computedFields'];
const DERIVED_OPTIONS = [
  'partitionKey',
  'commands',
  'declaredCommands',
  'retiredCommands',
  'events',
  'numbered',
  'keyPatterns',
  'ancestors',
  'uses',
  'uniqueWhere',
];

const omit = (value: object, names: readonly string[]): Record<string, unknown> =>
  Object.fromEntries(Object.entries(value).filter(([name]) => !names.includes(name)));

/** Returns null if no file yields the declaration, for example because it names its own commands. */
export function toWrittenKind(
  kind: KindDeclaration,
  others: readonly KindDeclaration[],
): RawKindDeclaration | null {
  const declaration = omit(kind, CLIENT_OPTIONS);
  const fields = Object.entries(kind.fields).map(
    ([name, field]) =>
      [name, { ...field, ...writtenUses(kind, name) }] as [string, FieldDeclaration],
  );
  const retired = Object.entries(kind.retiredCommands ?? {}).map(
    ([name, command]) => [name, { ...command, retired: true }] as const,
  );
  const commands = { ...kind.declaredCommands, ...Object.fromEntries(retired) };
  const written = {
    ...omit(declaration, DERIVED_OPTIONS),
    ...writtenUses(kind),
    ...(Object.keys(commands).length > 0 && { commands }),
    fields: { ...kind.numbered, ...kind.keyPatterns, ...writtenFields(Object.fromEntries(fields)) },
    indexes: [...indexedPaths(kind.fields), ...(kind.indexes ?? [])],
    unique: [...(kind.unique ?? []), ...(kind.uniqueWhere ?? [])],
    ...(kind.ttl === true && { ttl: 'required' }),
  };
  const together = kind.partitionKey.split(/[{}]/).filter((name) => kind.key.includes(name));
  const yieldsDeclaration = (candidate: RawKindDeclaration): boolean => {
    try {
      return isJsonEqual(parseKindDeclaration(candidate, others), declaration);
    } catch (error) {
      if (error instanceof MetadError) return false;
      throw error;
    }
  };
  return [written, { ...written, together }].find(yieldsDeclaration) ?? null;
}

/** Rebuilds the submitted `consumes` of a field, or of the kind, from the parsed `uses`. */
function writtenUses({ uses = [] }: KindDeclaration, field?: string): object {
  const consumes = uses.filter((use) => use.field === field).map(consumedNameOf);
  return consumes.length > 0 ? { consumes } : {};
}

type Fields = Readonly<Record<string, FieldDeclaration>>;

const writtenFields = (fields: Fields): object =>
  Object.fromEntries(
    Object.entries(fields)
      .filter(([, field]) => field.managed !== true || 'remainderOf' in field)
      .map(([name, field]) => [
        name,
        {
          ...omit(field, ['index', 'managed']),
          ...(field.type === 'object' && { fields: writtenFields(field.fields) }),
        },
      ]),
  );

const indexedPaths = (fields: Fields, prefix = ''): string[] =>
  Object.entries(fields).flatMap(([name, field]) => [
    ...(field.index === true ? [prefix + name] : []),
    ...(field.type === 'object' ? indexedPaths(field.fields, `${prefix}${name}.`) : []),
  ]);
