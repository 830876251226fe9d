// What every program may know about secret fields without a key. `rules/secrets` seals and opens them.
import type { FieldDeclaration, KindDeclaration, TextField } from './declaration.js';

/** No clear value of a secret field may begin with this prefix. */
export const SEALED_PREFIX = 'sealed:';

/** The prefix, the id of the key, and at least 16 bytes in base64url. */
export const SEALED_TEXT_PATTERN = /^sealed:[0-9a-f]{8}:[\w-]{22,}$/;

export const isSealedText = (value: unknown): value is string =>
  typeof value === 'string' && SEALED_TEXT_PATTERN.test(value);

/** Stands for a clear value in a change that the server has not evaluated. */
export const NEW_SECRET_PLACEHOLDER = '(new secret value)';

/**
 * Recognizes what a user copies in place of a secret: the placeholder, a result of `formatSealedText`,
 * which a table may have cut, or a sealed text with the quotes or spaces of its output.
 */
export function isDisplayedSecret(value: string): boolean {
  const text = value.replace(/^[\s"']+/, '');
  return (
    text.startsWith(NEW_SECRET_PLACEHOLDER) ||
    /^(\((sealed|another sealed value), key|sealed:[0-9a-f]{8}:[\w-]{22})/.test(text)
  );
}

/** Returns the id of the key that opens a sealed text. */
export const keyIdOfSealedText = (text: string): string =>
  text.slice(SEALED_PREFIX.length, SEALED_PREFIX.length + 8);

/** Returns the id of the key of each sealed value in the given fields of a record. */
export const keyIdsOfFields = (
  data: Readonly<Record<string, unknown>>,
  fields: readonly string[],
): string[] =>
  fields
    .map((field) => data[field])
    .filter(isSealedText)
    .map(keyIdOfSealedText);

export const isSecretField = (
  field: FieldDeclaration | undefined,
): field is FieldDeclaration & TextField & { secret: true } =>
  field?.type === 'text' && field.secret === true;

export const secretFieldNames = ({ fields }: Pick<KindDeclaration, 'fields'>): string[] =>
  Object.keys(fields).filter((name) => isSecretField(fields[name]));
