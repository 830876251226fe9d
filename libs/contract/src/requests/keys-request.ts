import { z } from 'zod';
import { KEYS_REQUEST_NAMES_MAX, type KeysRequest } from '../command-order.js';
import { parseWithSchema } from '../schema-errors.js';

const PREFIX = Buffer.from('{"keysOf":');

const keysRequestSchema = z.strictObject({
  keysOf: z.array(z.string()).max(KEYS_REQUEST_NAMES_MAX),
});

/** Tells a `KeysRequest` from a command by its first bytes, because an overloaded node parses neither. */
export const isKeysRequest = (body: Uint8Array): boolean =>
  PREFIX.every((byte, at) => body[at] === byte);

/** Throws INVALID_ARGUMENT. */
export const parseKeysRequest = (value: unknown): KeysRequest =>
  parseWithSchema(keysRequestSchema, value);
