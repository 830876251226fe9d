// Derives the first step of a rename or type change: a declaration with both fields as a pair.
import { isObject } from '@metad/foundation';
import {
  isOptionalField,
  itemDeclaration,
  toPascalCase,
  type DeclaredCommand,
  type FieldDeclaration,
  type KindDeclaration,
} from '@metad/kinds';
import {
  renameFieldsInExpression,
  storedTypeOf,
  type RawKindDeclaration,
} from '@metad/kinds/rules';
import type { KindVersion } from './kind-state.js';

type WrittenFields = Record<string, Readonly<Record<string, unknown>>>;

type WrittenCommands = Record<string, Partial<Pick<DeclaredCommand, 'require' | 'set'>>>;

export interface Replacement {
  readonly older: string;
  readonly newer: string;
  /** The name of the new field in the refused declaration. For a type change, it is `older`. */
  readonly given: string;
}

/** Leaves room in a field's name for a type and a number. */
const stemCharsMax = 21;

/** The CEL function that converts a value to each scalar type. */
const CASTS: Partial<Record<FieldDeclaration['type'], string>> = {
  id: 'string',
  text: 'string',
  enum: 'string',
  integer: 'int',
  number: 'double',
  boolean: 'bool',
  time: 'timestamp',
};

export const removedFields = (before: KindDeclaration, after: KindDeclaration): string[] =>
  Object.keys(before.fields).filter(
    (name) => !(name in after.fields) && !before.fields[name]?.managed,
  );

const fieldOf = ({ fields }: KindDeclaration, name: string): FieldDeclaration =>
  fields[name] as FieldDeclaration;

/** Finds the top-level fields that `after` retypes, or that it unambiguously seems to rename. */
export function findReplacements(before: KindDeclaration, after: KindDeclaration): Replacement[] {
  const removed = removedFields(before, after);
  const added = removedFields(after, before).filter(
    (name) => fieldOf(after, name).from === undefined,
  );
  const taken = [before, after].flatMap(({ key, fields, dropped = [] }) => [
    ...key,
    ...Object.keys(fields),
    ...dropped,
  ]);
  return Object.entries(before.fields).flatMap(([older, was]): Replacement[] => {
    if (was.from !== undefined || was.managed) return [];
    const hasTypeIn = (kind: KindDeclaration) => (name: string) =>
      storedTypeOf(fieldOf(kind, name)) === storedTypeOf(was);
    if (older in after.fields) {
      if (hasTypeIn(after)(older)) return [];
      const stem = older.slice(0, stemCharsMax) + toPascalCase(fieldOf(after, older).type);
      let newer = stem;
      for (let count = 2; taken.includes(newer); count += 1) newer = `${stem}${count}`;
      return [{ older, newer, given: older }];
    }
    const [newer, ...others] =
      removed.length === 1 && added.length === 1 ? added : added.filter(hasTypeIn(after));
    const isAmbiguous = others.length > 0 || removed.filter(hasTypeIn(before)).length > 1;
    return newer === undefined || isAmbiguous ? [] : [{ older, newer, given: newer }];
  });
}

/** Returns null if there is no obvious conversion between the types of a replacement. */
export function expandDeclaration(
  before: KindVersion,
  after: KindVersion,
  replacements: readonly Replacement[],
): RawKindDeclaration | null {
  const olderPath = (path: unknown): unknown =>
    Array.isArray(path)
      ? path.map(olderPath)
      : String(path).replace(
          /^\w+/,
          (name) => replacements.find(({ given }) => given === name)?.older ?? name,
        );
  const fields: WrittenFields = {};
  // Unique values, references and capacity stay with the older field, because a new computed field cannot have them.
  for (const [name, field] of Object.entries(after.written['fields'] as WrittenFields)) {
    const replacement = replacements.find(({ given }) => given === name);
    if (replacement === undefined) {
      fields[name] =
        'remainderOf' in field ? { ...field, remainderOf: olderPath(field['remainderOf']) } : field;
      continue;
    }
    const { older, newer } = replacement;
    const [was, is] = [fieldOf(before.declaration, older), fieldOf(after.declaration, name)];
    const [up, down] = [
      conversionOf(`self.${older}`, was, is),
      conversionOf(`self.${newer}`, is, was),
    ];
    if (up === null || down === null) return null;
    const { consumes: _consumes, ...plain } = field;
    // Both fields of a pair must agree on `commandsOnly`.
    const { commandsOnly: _commandsOnly, ...kept } =
      (before.written['fields'] as WrittenFields)[older] ?? {};
    fields[older] = { ...kept, ...(is.commandsOnly && { commandsOnly: true }), from: down };
    fields[newer] = { ...plain, from: up };
  }
  const written: Record<string, unknown> = { ...after.written, fields };
  if (after.declaration.declaredCommands !== undefined)
    written['commands'] = commandsWithNewerFields(
      written['commands'] as WrittenCommands,
      replacements,
    );
  const olderConstraint = (one: unknown): unknown => {
    if (!isObject(one)) return olderPath(one);
    const where = Object.entries(one['where'] as object).map(
      ([path, wanted]: [string, unknown]) => [olderPath(path), wanted],
    );
    return {
      ...one,
      fields: olderPath(one['fields']),
      where: Object.fromEntries(where) as unknown,
    };
  };
  for (const option of ['unique', 'uniqueInNamespace']) {
    if (option in written) written[option] = (written[option] as unknown[]).map(olderConstraint);
  }
  const { references } = after.declaration;
  if (references)
    written['references'] = references.map((one) => ({ ...one, by: olderPath(one.by) }));
  const { indexes, dropped } = written;
  if (Array.isArray(indexes)) {
    const both = indexes.flatMap((index: unknown) => [olderPath(index), index]);
    written['indexes'] = [...new Map(both.map((index) => [String(index), index])).values()];
  }
  if (Array.isArray(dropped))
    written['dropped'] = dropped.filter((name: string) => !(name in fields));
  return written;
}

/** The refused commands were written for the new type, which only the newer field has. */
function commandsWithNewerFields(
  commands: WrittenCommands,
  replacements: readonly Replacement[],
): WrittenCommands {
  const names = new Map(replacements.map(({ given, newer }) => [given, newer]));
  const rename = (source: string): string => renameFieldsInExpression(source, names);
  const renamePath = (path: string): string =>
    path.replace(/^\w+/, (name) => names.get(name) ?? name);
  const renamed = structuredClone(commands);
  for (const command of Object.values(renamed)) {
    const { require, set } = command;
    for (const check of Object.values(require ?? {}))
      Object.assign(check, { rule: rename(check.rule) });
    const values = Object.entries(set ?? {}).map(
      ([path, value]) =>
        [renamePath(path), typeof value === 'string' ? rename(value) : value] as const,
    );
    if (set !== undefined) Object.assign(command, { set: Object.fromEntries(values) });
  }
  return renamed;
}

/** Returns the expression that converts `value` from one type to another, or null if none is obvious. */
function conversionOf(value: string, from: FieldDeclaration, to: FieldDeclaration): string | null {
  if (storedTypeOf(from) === storedTypeOf(to) || from.type === 'json' || to.type === 'json')
    return value;
  if (from.type === 'list' && to.type === 'list') {
    const item = conversionOf('item', itemDeclaration(from), itemDeclaration(to));
    return item && `${value}.map(item, ${item})`;
  }
  if (to.type === 'list') {
    const item = conversionOf(value, from, itemDeclaration(to));
    return item && `[${item}]`;
  }
  if (from.type === 'list') {
    const first = conversionOf(`${value}[0]`, itemDeclaration(from), to);
    return first !== null && isOptionalField(to) ? `size(${value}) > 0 ? ${first} : null` : first;
  }
  const casts = [CASTS[from.type], CASTS[to.type]];
  if (casts.includes(undefined)) return null;
  if (casts[0] === casts[1]) return value;
  const isDefined = casts.includes('string') || (casts.includes('int') && casts.includes('double'));
  return isDefined ? `${casts[1]}(${value})` : null;
}
