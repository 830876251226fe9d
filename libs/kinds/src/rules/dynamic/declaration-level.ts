import { DECLARATION_LIMITS } from './declaration-limits.js';
import { kindDeclarationSchema, type SubmittedField } from './declaration-schema.js';

/** Maximum number of enum values below feature level 3. */
const basicEnumValuesMax = 64;

/**
 * Returns the path of the first part of a valid declaration that needs feature level 3, or null if
 * there is none.
 */
export function findRichDeclarationFeature(written: unknown): string | null {
  const { key, fields, history } = kindDeclarationSchema.parse(written);
  if (history !== undefined) return 'history';
  const keyField = key.findIndex((name) => name.includes('_'));
  if (keyField >= 0) return `key.${keyField}`;
  for (const [name, field] of Object.entries(fields)) {
    if (name.includes('_')) return `fields.${name}`;
    const option = findRichOption(field);
    if (option !== undefined) return `fields.${name}.${option}`;
  }
  return null;
}

/**
 * Returns the path of the first part of a valid declaration that needs feature level 4, or null if
 * there is none. Even `reconciled: false` counts, because older binaries reject the property.
 */
export function findLevel4DeclarationFeature(written: unknown): string | null {
  const { fields, reconciled, finalizers, uniqueInNamespace } =
    kindDeclarationSchema.parse(written);
  if (reconciled !== undefined) return 'reconciled';
  if (finalizers !== undefined) return 'finalizers';
  if (uniqueInNamespace !== undefined) return 'uniqueInNamespace';
  for (const [name, field] of Object.entries(fields)) {
    const options = field.type === 'id' ? ['pattern'] : ['remainderOf', 'consumes'];
    const option = options.find((one) => one in field);
    if (option !== undefined) return `fields.${name}.${option}`;
  }
  const { level3AllFieldsMax } = DECLARATION_LIMITS;
  return countFields(Object.values(fields)) > level3AllFieldsMax
    ? `fields (more than ${level3AllFieldsMax} at all depths)`
    : null;
}

const countFields = (fields: readonly SubmittedField[]): number =>
  fields.reduce((count, field) => count + 1 + countFields(nestedFields(field)), 0);

function nestedFields(field: SubmittedField): readonly SubmittedField[] {
  if (field.type === 'object') return Object.values(field.fields);
  return 'of' in field && typeof field.of === 'object' ? [field.of] : [];
}

function findRichOption(field: SubmittedField): string | undefined {
  const given = (...options: string[]) =>
    [...options, 'default', 'immutable'].find((option) => option in field);
  switch (field.type) {
    case 'object':
    case 'map':
      return 'type';
    case 'list':
      return typeof field.of === 'object' ? 'of' : given('min', 'optional');
    case 'labels':
      return given('optional');
    case 'enum': {
      const { values, initial = [] } = field;
      return Math.max(values.length, initial.length) > basicEnumValuesMax ? 'values' : given();
    }
    default:
      return given('pattern', 'minLength', 'maxLength');
  }
}
