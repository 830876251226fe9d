import type { FieldType, KindDeclaration } from '@metad/kinds';

type Data = Readonly<Record<string, unknown>>;

/**
 * Converts string values to the declared types of their fields: `size=8` becomes a number and
 * `tags=a,b` a list. A value that cannot be converted is left unchanged for the server to reject.
 */
export function coerceFieldTypes(
  { fields, numbered }: Pick<KindDeclaration, 'fields' | 'numbered'>,
  data: Data,
): Record<string, unknown> {
  const typed = Object.entries(data).map(([name, value]) => {
    if (typeof value !== 'string') return [name, value];
    const field = fields[name] ?? numbered?.[name];
    if (field?.type !== 'list') return [name, asType(field?.type, name, value)];
    const of = field.of ?? 'text';
    return [name, value === '' ? [] : value.split(',').map((one) => asType(of, name, one))];
  });
  return Object.fromEntries(typed) as Record<string, unknown>;
}

function asType(type: FieldType | undefined, name: string, text: string): unknown {
  if (type === 'boolean') return text === 'true' || (text === 'false' ? false : text);
  const isNumber = type === 'integer' || type === 'number' || name === 'ttlMs';
  return isNumber && /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text) ? Number(text) : text;
}
