import { createHash } from 'node:crypto';
import { z } from 'zod';
import { invalidField } from '@metad/contract';

/** What PostgreSQL can take as text; a forged cursor must not reach it otherwise. */
const cleanText = z.string().regex(/^[^\p{Cc}\p{Cs}]*$/u);

/** Where the next page begins: the order's values of the last row, bound to the query asked. */
const cursorSchema = z.object({
  v: z.literal(1),
  /** Hash of query, namespace and parameters: a cursor fits the list it came from. */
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

/** What a key of the order is: text, or an integer that is no further from 0 than this one. */
type KeyType = 'text' | number;

/** Throws INVALID_ARGUMENT when the text is no cursor, or one of another list. */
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

/** PostgreSQL would refuse to compare a column with anything else. Large integers come as text. */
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
