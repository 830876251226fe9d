import { isUtf8 } from 'node:buffer';
import {
  MAX_FIELD_ERRORS,
  invalidArgumentError,
  invalidFieldError,
  type FieldError,
} from '../field-errors.js';
import { replaceInexactIntegers } from '../exact-json.js';
import { MetadError } from '../errors.js';
import { isObject, parseJson } from '@metad/foundation';

/**
 * A request body in two forms: `body` holds the bytes that are written to the Raft log, and `value`
 * is the object parsed from exactly those bytes.
 */
export interface RequestBody {
  readonly value: Readonly<Record<string, unknown>>;
  readonly body: Uint8Array;
  /**
   * The packet id if a NestJS `ClientProxy` sent the request, or null otherwise. The reply must
   * then be wrapped in a `ClientProxy` packet with the same id.
   */
  readonly packetId: string | null;
}

const depthMax = 32;

/**
 * Parses a request body into a JSON object. Throws TOO_LARGE if it exceeds `bytesMax`. Throws
 * INVALID_ARGUMENT if it is not a UTF-8 JSON object, is nested deeper than `levelsMax`, contains a
 * number that would lose precision, or has a `__proto__` property.
 */
export function readRequestBody(
  data: Uint8Array,
  bytesMax: number,
  levelsMax = depthMax,
): RequestBody {
  if (data.length > bytesMax) throw requestTooLargeError(bytesMax);
  if (!isUtf8(data)) throw invalidFieldError('', 'the body is not UTF-8');
  const text = asBuffer(data).toString('utf8');
  const value = parseObject(text);
  const packet = asClientProxyPacket(value);
  if (isSuspect(value, levelsMax)) {
    const seen = parseObject(replaceInexactIntegers(text));
    inspect(packet === null ? seen : (seen['data'] as typeof seen), levelsMax);
  }
  if (packet === null) return { value, body: data, packetId: null };
  // Only the request inside the `ClientProxy` packet is written to the log. Serialize that request
  // and parse it again, so that this node sees exactly the same value as the other replicas.
  const own = JSON.stringify(packet.data);
  return { value: parseObject(own), body: Buffer.from(own), packetId: packet.id };
}

/**
 * Returns a request body with another value and the bytes of that value. Throws TOO_LARGE if they
 * exceed `bytesMax`, which is possible because a number such as `1e15` is written out in full.
 */
export function withRequestValue(
  given: RequestBody,
  value: RequestBody['value'],
  bytesMax: number,
): RequestBody {
  if (value === given.value) return given;
  const text = JSON.stringify(value);
  const body = Buffer.from(text);
  if (body.length > bytesMax) throw requestTooLargeError(bytesMax);
  // The text is parsed again, so that this node applies exactly the value that it logs.
  return { value: parseObject(text), body, packetId: given.packetId };
}

/** Creates the TOO_LARGE error, also for a body that is rejected before it has fully arrived. */
export const requestTooLargeError = (max: number): MetadError =>
  new MetadError('TOO_LARGE', `the request is larger than requestBytesMax, ${max} bytes`, {
    limit: 'requestBytesMax',
    max,
  });

/**
 * Returns the bytes as a Buffer without copying them. An argument that is already a Buffer, such as
 * data from the NATS client, is returned unchanged.
 */
const asBuffer = (data: Uint8Array): Buffer =>
  Buffer.isBuffer(data) ? data : Buffer.from(data.buffer, data.byteOffset, data.length);

function parseObject(text: string): Record<string, unknown> {
  let value: unknown;
  try {
    // Go encodes a nil map as `null`.
    value = text === '' ? {} : (parseJson(text) ?? {});
  } catch (error) {
    // V8 quotes the text around an unexpected token, which may be the value of a secret field.
    const reason = (error as SyntaxError).message.replace(/, (\.{3})?".*/s, '').slice(0, 120);
    throw invalidFieldError('', `the body is not JSON: ${reason}`);
  }
  if (!isObject(value)) throw invalidFieldError('', 'the body is not an object');
  return value;
}

/**
 * Returns true if a parsed request might be invalid and needs the slower check by `inspect`. That
 * is the case if it contains deep nesting, a `__proto__` key, or a number beyond the safe
 * integers, which may have lost precision.
 */
function isSuspect(value: unknown, levelsLeft: number): boolean {
  if (typeof value === 'number') return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  if (typeof value !== 'object' || value === null) return false;
  if (levelsLeft <= 0) return true;
  if (Array.isArray(value)) return value.some((part) => isSuspect(part, levelsLeft - 1));
  const parts = value as Record<string, unknown>;
  for (const name in parts) {
    if (name === '__proto__' || isSuspect(parts[name], levelsLeft - 1)) return true;
  }
  return false;
}

/**
 * Throws INVALID_ARGUMENT for forbidden property names, oversized numbers and excessive nesting.
 * The walk does not use recursion.
 */
function inspect(root: Record<string, unknown>, levelsMax: number): void {
  const faults: FieldError[] = [];
  const open: { value: object; path: string; depth: number }[] = [
    { value: root, path: '', depth: 0 },
  ];
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    for (const [key, value] of Object.entries(next.value)) {
      if (faults.length >= MAX_FIELD_ERRORS) throw invalidArgumentError(faults);
      const field = next.path === '' ? key : `${next.path}.${key}`;
      if (key === '__proto__') faults.push({ field, reason: 'is not a permitted name' });
      if (typeof value === 'number' && !Number.isFinite(value)) {
        faults.push({
          field,
          reason: 'is too large a number to be stored exactly; send it as a string',
        });
      }
      if (typeof value !== 'object' || value === null) continue;
      if (next.depth >= levelsMax) faults.push({ field, reason: `nests deeper than ${levelsMax}` });
      else open.push({ value: value as object, path: field, depth: next.depth + 1 });
    }
  }
  if (faults.length > 0) throw invalidArgumentError(faults);
}

function asClientProxyPacket(
  value: Record<string, unknown>,
): { id: string; data: Record<string, unknown> } | null {
  const { pattern, id, data } = value;
  if (pattern === undefined || typeof id !== 'string' || !isObject(data)) return null;
  return Object.keys(value).length === 3 ? { id, data } : null;
}

const PACKET_HEAD = '{"pattern":';
const PACKET_TAIL = /"id":"([A-Za-z0-9_-]{1,64})"\}$/;
const tailBytes = 96;

/**
 * Returns the id of a Nest `ClientProxy` packet that was rejected without being parsed. The id is
 * read from the last bytes, because the packet may be too large or too deeply nested to parse.
 */
export function extractClientProxyPacketId(data: Uint8Array): string | null {
  const bytes = asBuffer(data);
  if (bytes.toString('latin1', 0, PACKET_HEAD.length) !== PACKET_HEAD) return null;
  const tail = bytes.toString('latin1', Math.max(0, bytes.length - tailBytes));
  return PACKET_TAIL.exec(tail)?.[1] ?? null;
}
