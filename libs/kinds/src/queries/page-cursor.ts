import { createHash } from 'node:crypto';
import { z } from 'zod';
import { invalidField } from '@metad/contract';

/** Strings that PostgreSQL accepts as text. A forged cursor must not pass it anything else. */
const cleanText = z.string().regex(/^[^\p{Cc}\p{Cs}]*$/u);

/** Schema of a page cursor: the sort key of the last row returned, and a hash of its query. */
const cursorSchema = z.object({
  v: z.literal(1),
  /** Hash of the query name, namespace and parameters, which ties the cursor to one list. */
  q: z.string(),
  k: z.array(z.union([z.number(), cleanText])).readonly(),
});
type PageCursor = z.infer<typeof cursorSchema>;

export const queryHash = (name: string, namespace: string, params: unknown): string =>
  createHash('sha256')
    .update(JSON.stringify([name, namespace, params]))
    .digest('base64url')
    .slice(0, 16);

export function encodeCursor(hash: string, keys: readonly (string | number)[]): string {
  const cursor: PageCursor = { v: 1, q: hash, k: keys };
  return Buffer.from(JSON.stringify(cursor)).toString('base64url');
}

/** Type of a sort key: `'text'`, or the maximum absolute value of an integer. */
type KeyType = 'text' | number;

/** Decodes a page cursor. Throws INVALID_ARGUMENT if it is malformed or from another query. */
export function decodeCursor(
  text: string,
  hash: string,
  types: readonly KeyType[],
): PageCursor['k'] {
  const cursor = parse(text);
  if (!cursor) throw invalidCursor('is not a cursor of this service');
  if (cursor.q !== hash) throw invalidCursor('belongs to another query, namespace or parameters');
  const { k: keys } = cursor;
  if (keys.length !== types.length || !keys.every((key, at) => isOfType(key, types[at]))) {
    throw invalidCursor('is not a cursor of this query');
  }
  return keys;
}

/**
 * Checks that a cursor key has its column's type, because PostgreSQL rejects other comparisons.
 * Large integers arrive as strings.
 */
function isOfType(key: string | number, type: KeyType = 'text'): boolean {
  if (type === 'text') return typeof key === 'string';
  return /^-?\d{1,16}$/.test(String(key)) && Math.abs(Number(key)) <= type;
}

function parse(text: string): PageCursor | null {
  if (!/^[A-Za-z0-9_-]{1,8192}$/.test(text)) return null;
  try {
    return cursorSchema.parse(JSON.parse(Buffer.from(text, 'base64url').toString('utf8')));
  } catch {
    return null;
  }
}

const invalidCursor = (reason: string) => invalidField('cursor', reason);
