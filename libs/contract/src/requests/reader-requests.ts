// The parts of the watch protocol that concern named readers.
import { z } from 'zod';
import { READER_INSTANCE_PATTERN, READER_LIMITS } from '../readers.js';
import { INVALID_NAME_MESSAGE, NAME_PATTERN } from '../subjects.js';

const name = z.string().regex(NAME_PATTERN, INVALID_NAME_MESSAGE);
const id = z.string().regex(/^[A-Za-z0-9]{8,32}$/, 'must be 8 to 32 random letters and digits');
const filter = z.strictObject({ kind: name });

export const readerIdentitySchema = z.strictObject({
  name,
  id,
  instance: z
    .string()
    .regex(READER_INSTANCE_PATTERN, 'must be 1 to 64 letters, digits, dots, _ or -'),
  replaces: z.boolean().optional(),
  maxStaleMs: z.number().positive().optional(),
});

/** Ignores the other fields of a request that opens a watch. */
export const namedWatchSchema = z.object({ reader: readerIdentitySchema.optional() });

export const readerReportSchema = z.strictObject({
  report: z.string(),
  inbox: z.string(),
  // The transport passes the request only to this node.
  node: z.string(),
  position: z.string(),
  failure: z.string().min(1).optional(),
});

export const unregisterReaderSchema = z.strictObject({ unregister: id, filter });

export const readerWaitSchema = z.strictObject({
  wait: z.literal(true),
  filter,
  position: z.string().optional(),
  expect: z.array(name).max(READER_LIMITS.expectedMax).default([]),
  /** The time since the first request of this wait was sent. */
  waitedMs: z.number().min(0).default(0),
  assumeBoundMs: z.number().min(0).default(READER_LIMITS.assumeBoundMs),
  requireSuccess: z.boolean().optional(),
});
