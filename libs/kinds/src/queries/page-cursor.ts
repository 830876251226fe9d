import { hash as digestOf } from 'node:crypto';
import { z } from 'zod';
import { invalidFieldError } from '@metad/contract';
import { parseJson } from '@metad/foundation';
import { toCanonicalTime } from '../index.js';

/**
 * Schema of a string that PostgreSQL accepts. Page cursors come from clients, so their strings are
 * checked before they are used in a statement.
 */
const cleanText = z.string().regex(/^[^\0\p{Cs}]*$/u);

/** The value of one sort column in a page cursor. Null means that the record lacks the field. */
export type CursorKey = string | number | null;

/** Schema of a page cursor: the sort key of the last row returned, and a hash of its query. */
const cursorSchema = z.object({
  v: z.literal(1),
  /** Hash of the query's name, namespace and parameters. A different query rejects the cursor. */
  q: z.string(),
  k: z.array(z.union([z.number(), cleanText, z.null()])).readonly(),
  /** The index of the retention horizon under which a history row was read. Omitted if it is 0. */
  h: z.int().optional(),
  /** The incarnation whose logs the keys of a history row refer to. A cursor from before release 0.9 lacks it. */
  i: z.string().optional(),
});
type PageCursor = z.infer<typeof cursorSchema>;

export const hashQueryForPageCursor = (name: string, namespace: string, params: unknown): string =>
  digestOf('sha256', JSON.stringify([name, namespace, params]), 'base64url').slice(0, 16);

/** The state of the history in which a cursor's row was read. It is empty for other rows. */
export interface CursorOrigin {
  readonly horizon?: number | undefined;
  readonly incarnation?: string | undefined;
}

export function encodeCursor(
  hash: string,
  keys: readonly CursorKey[],
  { horizon = 0, incarnation }: CursorOrigin = {},
): string {
  const cursor: PageCursor = {
    v: 1,
    q: hash,
    k: keys,
    ...(horizon > 0 && { h: horizon }),
    ...(incarnation !== undefined && { i: incarnation }),
  };
  return Buffer.from(JSON.stringify(cursor)).toString('base64url');
}

/** Returns the origin that was given to `encodeCursor`. */
export function cursorOrigin(text: string): CursorOrigin {
  const cursor = parse(text);
  return { horizon: cursor?.h, incarnation: cursor?.i };
}

/**
 * Describes the values that a page cursor may hold for one sort column. A number N allows integers
 * from -N to N. Times and booleans are held as strings.
 */
export type CursorKeyType = 'text' | 'number' | 'time' | 'boolean' | number;

/** Decodes a page cursor. Throws INVALID_ARGUMENT if it is malformed or from another query. */
export function decodeCursor(
  text: string,
  hash: string,
  { types, hasNulls }: { readonly types: readonly CursorKeyType[]; readonly hasNulls: boolean },
  upgrade = (keys: readonly CursorKey[]): readonly CursorKey[] => keys,
): PageCursor['k'] {
  const cursor = parse(text);
  if (!cursor)
    throw invalidCursor(
      'is not a valid page cursor; pass the cursor from the previous page unchanged',
    );
  if (cursor.q !== hash)
    throw invalidCursor(
      'belongs to another query; use the same query name, namespace and parameters for every page',
    );
  const { k: keys } = cursor;
  const fits = (key: CursorKey, at: number): boolean =>
    key === null ? hasNulls && at === 0 : isOfType(key, types[at]);
  if (keys.length !== types.length || !keys.every(fits)) {
    throw invalidCursor('is not a valid page cursor for this query');
  }
  return upgrade(keys);
}

/**
 * Returns true if a value from a page cursor fits the type of its sort column. PostgreSQL would
 * fail the query on a mismatch. An integer may be given as a string, because the driver returns
 * `bigint` values as strings.
 */
function isOfType(key: string | number, type: CursorKeyType = 'text'): boolean {
  if (type === 'text') return typeof key === 'string';
  if (type === 'number') return typeof key === 'number';
  if (type === 'time') return typeof key === 'string' && toCanonicalTime(key) === key;
  if (type === 'boolean') return key === 'true' || key === 'false';
  return /^-?\d{1,16}$/.test(String(key)) && Math.abs(Number(key)) <= type;
}

function parse(text: string): PageCursor | null {
  if (!/^[A-Za-z0-9_-]{1,8192}$/.test(text)) return null;
  try {
    return cursorSchema.parse(parseJson(Buffer.from(text, 'base64url').toString('utf8')));
  } catch {
    return null;
  }
}

const invalidCursor = (reason: string) => invalidFieldError('cursor', reason);
