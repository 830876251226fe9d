import { isUtf8 } from 'node:buffer';
import { invalidArgument, invalidField, type FieldFault } from '../faults.js';
import { lostNumbersInfinite } from '../exact-json.js';
import { MetadError } from '../errors.js';
import { isObject } from '@metad/foundation';

/** A request. `body` is what the log will keep, and `value` was parsed from exactly those bytes. */
export interface RequestBody {
  readonly value: Readonly<Record<string, unknown>>;
  readonly body: Uint8Array;
  /** Id of a Nest `ClientProxy` packet around the request, to be answered in its own form. */
  readonly packetId: string | null;
}

const faultsMax = 20;
const depthMax = 32;

/**
 * Bytes → JSON object. Throws TOO_LARGE beyond `bytesMax`, INVALID_ARGUMENT for what is not UTF-8,
 * not JSON, not an object, nested too deep, holds a number that would become another, or names a
 * property that would touch a prototype.
 */
export function readRequestBody(data: Uint8Array, bytesMax: number): RequestBody {
  if (data.length > bytesMax) throw tooLarge(bytesMax);
  if (!isUtf8(data)) throw invalidField('', 'the body is not UTF-8');
  const text = asBuffer(data).toString('utf8');
  const value = parseObject(text);
  const packet = asClientProxyPacket(value);
  if (isSuspect(value, 0)) {
    const seen = parseObject(lostNumbersInfinite(text));
    inspect(packet === null ? seen : (seen['data'] as typeof seen));
  }
  if (packet === null) return { value, body: data, packetId: null };
  // Written anew without the packet, and read again: the other replicas will know this text alone.
  const own = JSON.stringify(packet.data);
  return { value: parseObject(own), body: Buffer.from(own), packetId: packet.id };
}

/** Also for a body that is refused before all of it has come. */
export const tooLarge = (max: number): MetadError =>
  new MetadError('TOO_LARGE', `the request is larger than requestBytesMax, ${max} bytes`, {
    limit: 'requestBytesMax',
    max,
  });

/** The broker's client hands out buffers: those need no other view. */
const asBuffer = (data: Uint8Array): Buffer =>
  Buffer.isBuffer(data) ? data : Buffer.from(data.buffer, data.byteOffset, data.length);

function parseObject(text: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = text === '' ? {} : JSON.parse(text);
  } catch (error) {
    const reason = (error as SyntaxError).message.slice(0, 120);
    throw invalidField('', `the body is not JSON: ${reason}`);
  }
  if (!isObject(value)) throw invalidField('', 'the body is not an object');
  return value;
}

/** A quick walk that spares nearly every request `inspect`. Numbers of 15 digits are never lost. */
function isSuspect(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Math.abs(value) >= 1e15;
  if (typeof value !== 'object' || value === null) return false;
  if (depth >= depthMax) return true;
  if (Array.isArray(value)) return value.some((part) => isSuspect(part, depth + 1));
  const parts = value as Record<string, unknown>;
  for (const name in parts) {
    if (name === '__proto__' || isSuspect(parts[name], depth + 1)) return true;
  }
  return false;
}

/** Names every forbidden property and number, and refuses absurd nesting, without recursion. */
function inspect(root: Record<string, unknown>): void {
  const faults: FieldFault[] = [];
  const open: { value: object; path: string; depth: number }[] = [
    { value: root, path: '', depth: 0 },
  ];
  for (let next = open.pop(); next !== undefined && faults.length < faultsMax; next = open.pop()) {
    for (const [key, value] of Object.entries(next.value)) {
      const field = next.path === '' ? key : `${next.path}.${key}`;
      if (key === '__proto__') faults.push({ field, reason: 'is not a permitted name' });
      if (typeof value === 'number' && !Number.isFinite(value)) {
        faults.push({ field, reason: 'is too large a number to be kept: send it as a text' });
      }
      if (typeof value !== 'object' || value === null) continue;
      if (next.depth >= depthMax) faults.push({ field, reason: `nests deeper than ${depthMax}` });
      else open.push({ value: value as object, path: field, depth: next.depth + 1 });
    }
  }
  if (faults.length > 0) throw invalidArgument(faults);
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
 * The id of a packet that was refused unread: it stands at the end and is found without parsing
 * what may be too large or too deep for that.
 */
export function packetIdIn(data: Uint8Array): string | null {
  const bytes = asBuffer(data);
  if (bytes.toString('latin1', 0, PACKET_HEAD.length) !== PACKET_HEAD) return null;
  const tail = bytes.toString('latin1', Math.max(0, bytes.length - tailBytes));
  return PACKET_TAIL.exec(tail)?.[1] ?? null;
}
