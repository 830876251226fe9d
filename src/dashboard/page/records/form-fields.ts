import {
  isOptionalField,
  itemDeclaration,
  type FieldDeclaration,
  type FormField,
} from '@metad/kinds';

/** A form field with the declaration of the record field that it sets, if there is one. */
export interface DeclaredFormField extends FormField {
  readonly declared: FieldDeclaration | undefined;
}

/** Returns the default of a list, a map or an object. A new record's input starts with that value. */
export const structuredDefaultOf = (field: FieldDeclaration | undefined): object | undefined =>
  typeof field?.default === 'object' && field.from === undefined
    ? (field.default as object)
    : undefined;

const EMPTY_VALUES: Readonly<Record<string, object>> = { list: [], labels: {}, map: {} };

/** Adds its declaration to a form field. */
export function withDeclaration(
  field: FormField,
  declared: FieldDeclaration | undefined,
): DeclaredFormField {
  // If a command left out an emptied collection, the record would get the default instead.
  const valueIfBlank = declared && structuredDefaultOf(declared) && EMPTY_VALUES[declared.type];
  return { ...field, declared, ...(valueIfBlank && { valueIfBlank }) };
}

/** Throws if a merge patch removes a nested member, which would then get its default. */
export function rejectRemovedDefaults(field: FieldDeclaration | undefined, patch: unknown): void {
  if (field?.type !== 'object' && field?.type !== 'map') return;
  for (const [name, value] of Object.entries(patch ?? {})) {
    const member = field.type === 'map' ? field.of : field.fields[name];
    if (value === null && member?.default !== undefined)
      throw new Error(`must have ${name}, which would otherwise get its default`);
    rejectRemovedDefaults(member, value);
  }
}

/** Returns true if a blank input could mean either the empty string or no value. */
export const isBlankAmbiguous = ({ mayBeEmpty, declared }: DeclaredFormField): boolean =>
  mayBeEmpty === true && declared !== undefined && isOptionalField(declared);

/** Returns true if a blank input gives the field its default. */
export const isDefaultIfBlank = ({ declared, valueIfBlank }: DeclaredFormField): boolean =>
  declared?.default !== undefined && valueIfBlank === undefined;

const HINTS: Readonly<Record<string, string>> = {
  pairs: 'name=value, one per line',
  lines: 'One per line',
  json: 'JSON',
};

/** Returns the hint that an empty input shows: the field's default, or the form of its value. */
export function placeholderOf(field: DeclaredFormField): string | undefined {
  const { type, declared } = field;
  if (isDefaultIfBlank(field)) return `Default: ${JSON.stringify(declared?.default)}`;
  if (declared?.type === 'time') return '2027-01-01T00:00:00Z';
  const isNested = type === 'json' && declared !== undefined && declared.type !== 'json';
  return isNested ? `JSON: ${describeShape(declared)}` : HINTS[type];
}

/** Describes the shape of a nested value, such as `{"name": text, "group"?: text}`. */
function describeShape(field: FieldDeclaration, depth = 2): string {
  if (field.type === 'list') return `[${describeShape(itemDeclaration(field), depth)}]`;
  if (field.type === 'map') return `{"key": ${describeShape(itemDeclaration(field), depth)}}`;
  if (field.type !== 'object') return field.type;
  if (depth === 0) return '{…}';
  const members = Object.entries(field.fields).map(
    ([name, member]) =>
      `"${name}"${isOptionalField(member) ? '?' : ''}: ${describeShape(member, depth - 1)}`,
  );
  return `{${members.join(', ')}}`;
}
