import type { FieldError } from '@metad/contract';
import { columnNameForField, type KindDeclaration } from '@metad/kinds';
import { DECLARATION_LIMITS } from '@metad/kinds/rules';
import { childPath, type DraftField, type DraftKind, type Loss } from './draft.js';
import { declarationErrors } from './validation.js';

/** The field options that can be removed without changing the field's type. */
const OMITTABLE = ['pattern', 'default', 'immutable', 'about'];

/**
 * Simplifies a draft in place until the parser of declarations accepts it, and returns what was
 * lost. Every step removes something or renames a field once, so the loop ends.
 */
export function repairDraft(draft: DraftKind, others: readonly KindDeclaration[]): Loss[] {
  const losses: Loss[] = [];
  const renamed = new Set<DraftField>();
  for (;;) {
    const [first] = declarationErrors(draft, others);
    if (first === undefined) return losses;
    const loss = repairError(draft, first, renamed);
    if (loss === null) throw new Error(`${first.field} ${first.reason}`);
    losses.push(loss);
  }
}

/** Simplifies the field that caused an error. Returns null if the error is not about a field. */
function repairError(draft: DraftKind, error: FieldError, renamed: Set<DraftField>): Loss | null {
  const segments = error.field.split('.');
  const detail = error.reason;
  const found = locate(draft, segments);
  if (found === null) return null;
  const { field, path, option } = found;
  if (option !== undefined && OMITTABLE.includes(option) && option in field) {
    delete field[option];
    if (option === 'default') field['optional'] = true;
    return { reason: `The option "${option}" is omitted, because it is not valid`, path, detail };
  }
  // A top-level name can clash with the SQL column or the filter of another field.
  if (option === undefined && draft.fields[path] === field && !renamed.has(field)) {
    renamed.add(field);
    return rename(draft, path);
  }
  if (field.type === 'json') return null;
  for (const name of Object.keys(field)) {
    if (!['optional', 'default', 'immutable', 'about'].includes(name)) delete field[name];
  }
  field.type = 'json';
  const reason = 'The value is unchecked json, because its declaration is not valid';
  return { reason, path, detail: option === undefined ? detail : `${option} ${detail}` };
}

/** Finds the field that an error path such as `fields.rules.of.fields.host.pattern` names. */
function locate(draft: DraftKind, segments: readonly string[]) {
  let field: DraftField = { type: 'object', fields: draft.fields };
  let path = '';
  for (let rest = segments; ;) {
    const [segment, name = ''] = rest;
    if (segment === 'of' && field.of !== undefined) {
      path += field.type === 'list' ? '[]' : '.*';
      [field, rest] = [field.of, rest.slice(1)];
    } else if (segment === 'fields' && field.fields?.[name] !== undefined) {
      path = childPath(path, name);
      [field, rest] = [field.fields[name], rest.slice(2)];
    } else return path === '' ? null : { field, path, option: segment };
  }
}

/** Returns the name for a top-level field whose own name clashes with another. */
export const numberedFieldName = (name: string, number: number): string =>
  `${name.slice(0, 26)}${number}`;

function rename(draft: DraftKind, before: string): Loss {
  let number = 2;
  const candidate = (): string => numberedFieldName(before, number);
  const stemOf = (name: string): string => columnNameForField(name).replace(/s$/, '');
  const taken = new Set([...draft.key, ...Object.keys(draft.fields)].map(stemOf));
  while (taken.has(stemOf(candidate()))) number += 1;
  const path = candidate();
  draft.fields = Object.fromEntries(
    Object.entries(draft.fields).map(([name, field]) => [name === before ? path : name, field]),
  );
  const reason = 'The field is renamed, because its column or filter clashes with another';
  return { reason, path, detail: `was ${JSON.stringify(before)}` };
}

/**
 * Removes the fields that exceed the limit of a kind, or of the object at `path`. Keeps first the
 * fields of the previous declaration, and then the required ones.
 */
export function omitExcessFields(
  fields: DraftKind['fields'],
  path: string,
  previous: DraftKind['fields'] = {},
): Loss[] {
  const { fieldsMax, objectFieldsMax } = DECLARATION_LIMITS;
  const [holder, max] = path === '' ? ['a kind', fieldsMax] : ['an object', objectFieldsMax];
  const rank = (name: string): number =>
    Object.hasOwn(previous, name) ? -1 : Number(fields[name]?.['optional'] === true);
  const excess = Object.keys(fields)
    .sort((a, b) => rank(a) - rank(b))
    .slice(max);
  for (const name of excess) delete fields[name];
  const reason = `The field is omitted, because ${holder} has at most ${max} fields`;
  return excess.map((name) => ({ reason, path: childPath(path, name) }));
}
