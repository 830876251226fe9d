import { DEFAULT_API_LIMITS, MAX_FIELD_ERRORS } from '@metad/contract';
import { canonicalTime, parseIsoTime, parseRfc3339Time } from '@metad/eventsourcing';
import { z } from 'zod';
import { MAX_TTL_MS, MIN_TTL_MS } from '../ttl-limits.js';

/**
 * Schemas that the commands of all kinds share. No schema transforms its input, so the log receives
 * exactly the data that was validated. Control characters and lone surrogates are always rejected,
 * because neither PostgreSQL nor a NATS subject can carry them.
 *
 * Do not reword the error messages in this file. They appear in command rejections (rule
 * `record-fits`), which are stored in snapshots and must be identical on all replicas.
 */
const CLEAN = /^[^\p{Cc}\p{Cs}]*$/u;
export const unclean = 'must not contain control characters or half a surrogate pair';
export const textBytesMax = 1_024;

const within = (bytesMax: number) => (text: string) => Buffer.byteLength(text) <= bytesMax;

/**
 * Schema of an id: 1 to 512 bytes of UTF-8 without `/`, which separates the ids in a record key.
 */
export const idSchema = z
  .string()
  .min(1, 'must not be empty')
  .regex(CLEAN, unclean)
  .regex(/^[^/]*$/, 'must not contain a slash')
  .refine(
    within(DEFAULT_API_LIMITS.keyBytesMax),
    `must not exceed ${DEFAULT_API_LIMITS.keyBytesMax} bytes (keyBytesMax)`,
  );

/** Schema of a string of up to 1,024 bytes, which may be empty. */
export const textSchema = z
  .string()
  .regex(CLEAN, unclean)
  .refine(within(textBytesMax), `must not exceed ${textBytesMax} bytes`);

/** Schema of a non-empty string of up to 1,024 bytes, such as a node name or an address. */
export const nonEmptyTextSchema = textSchema.min(1, 'must not be empty');

const entriesMax = DEFAULT_API_LIMITS.labelsMax;
const entryBytesMax = DEFAULT_API_LIMITS.labelBytesMax;

type Pairs = Readonly<Record<string, string | null>>;

function checkPairs(pairs: Pairs, context: z.RefinementCtx): void {
  const names = Object.keys(pairs);
  const fault = (message: string, ...path: string[]) =>
    context.addIssue({ code: 'custom', message, path });
  if (names.length > entriesMax) fault(`must not exceed ${entriesMax} entries (labelsMax)`);
  for (const name of names) {
    if (context.issues.length >= MAX_FIELD_ERRORS) return;
    const value = pairs[name] ?? '';
    if (name === '') fault('must have a name', name);
    if (!CLEAN.test(name) || !CLEAN.test(value)) fault(unclean, name);
    if (!within(entryBytesMax)(name) || !within(entryBytesMax)(value)) {
      fault(`must not exceed ${entryBytesMax} bytes (labelBytesMax)`, name);
    }
  }
}

/** Schema of labels, metadata or headers: up to 64 pairs, with 256 bytes per name and per value. */
export const labelsSchema = z.record(z.string(), z.string()).superRefine(checkPairs);
/** Schema of a change to labels, in which null removes a label. */
export const labelsPatchSchema = z
  .record(z.string(), z.string().nullable())
  .superRefine(checkPairs);

/** Builds the schema of a list of up to `countMax` distinct values. */
export const distinctListSchema = <One>(one: z.ZodType<One>, countMax: number) =>
  z
    .array(one)
    .max(countMax, `must not exceed ${countMax} entries`)
    .refine((list) => new Set(list).size === list.length, 'must not repeat an entry');

/** Where a JSON value may contain null: everywhere, nowhere, or outside of lists. */
type NullRule = 'allowed' | 'forbidden' | 'outside-lists';

/**
 * Returns true if a value is allowed in a `json` field. Strings must not contain NUL characters or
 * lone surrogates, which PostgreSQL cannot store.
 */
function isSoundJson(value: unknown, nulls: NullRule): boolean {
  if (typeof value === 'string') return !/[\0\p{Cs}]/u.test(value);
  if (typeof value !== 'object') return value !== undefined;
  if (value === null) return nulls !== 'forbidden';
  const inner = nulls === 'outside-lists' && Array.isArray(value) ? 'forbidden' : nulls;
  return Object.entries(value).every(
    ([name, part]) => isSoundJson(name, inner) && isSoundJson(part, inner),
  );
}

/**
 * Schema of a `json` field, whose size only the record size limit bounds. The value may contain
 * null but cannot be null itself, because null stands for a missing field in a patch and in SQL.
 */
export const jsonValueSchema = z.unknown().superRefine((value, context) => {
  if (value === undefined) context.addIssue('is required');
  else if (value === null) context.addIssue('must not be null');
  else if (!isSoundJson(value, 'allowed')) {
    context.addIssue('must not hold \\u0000 or half a surrogate pair');
  }
});

const unsound = 'must not hold null, \\u0000 or half a surrogate pair';

/** Schema of a `json` field below feature level 3. */
export const level2JsonSchema = z
  .unknown()
  .refine((value) => isSoundJson(value, 'forbidden'), unsound);
/** Schema of a change to a `json` field below feature level 3, in which null removes a property. */
export const level2JsonPatchSchema = z
  .unknown()
  .refine((value) => isSoundJson(value, 'outside-lists'), unsound);

/** Schema of a time in a command or a filter. */
export const timeSchema = z
  .string()
  .refine(
    (text) => parseRfc3339Time(text) !== null,
    'must be an RFC 3339 time in the years 1 to 9999, such as 2026-12-21T05:00:00Z',
  );

const notCanonical = 'must be a time such as 2026-12-21T05:00:00.000Z';
const isCanonicalTime = (text: string): boolean => canonicalTime(text) === text;

/** Schema of a time in a record. Stored times have one form, because they are compared as strings. */
export const storedTimeSchema = z.string().refine(isCanonicalTime, notCanonical);

/** Returns true for the only times that are valid below feature level 3: canonical, from 1970 on. */
export const isLevel2Time = (value: unknown): boolean =>
  typeof value === 'string' && isCanonicalTime(value) && parseIsoTime(value) !== null;
export const level2TimeSchema = z.string().refine(isLevel2Time, notCanonical);

/** Schema of a TTL in milliseconds, from 100 ms to 30 days. */
export const ttlMsSchema = z
  .int('must be a whole number of milliseconds')
  .min(MIN_TTL_MS, `must be at least ${MIN_TTL_MS}`)
  .max(MAX_TTL_MS, `must not exceed ${MAX_TTL_MS}`);

/**
 * Builds a command schema that also checks that the key fields, joined with slashes, fit within the
 * key size limit.
 */
export const commandSchemaWithKeySizeLimit = <S extends z.ZodRawShape>(
  shape: S,
  ...fields: (keyof S & string)[]
) =>
  z.strictObject(shape).superRefine((data, context) => {
    const key = fields.map((field) => (data as Readonly<Record<string, unknown>>)[field]).join('/');
    if (within(DEFAULT_API_LIMITS.keyBytesMax)(key)) return;
    const message = `makes a key of more than ${DEFAULT_API_LIMITS.keyBytesMax} bytes (keyBytesMax)`;
    context.addIssue({ code: 'custom', message, path: [fields.at(-1) as string] });
  });
