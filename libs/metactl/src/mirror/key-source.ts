import { isUtf8 } from 'node:buffer';
import { getHeapStatistics } from 'node:v8';
import { parseJson } from '@metad/foundation';
import { decodeText, EncodingError } from '@metad/settings/files/text-decoding.js';

/** Maximum duration of one request to the source store, including its response body. */
export const sourceTimeoutMs = 120_000;
/** Interval after which a source lists all keys again, even if the store reported no change. */
export const relistMs = 60_000;

/**
 * Maximum size of a listing, which the mirror holds in memory several times over: the bytes of the
 * store's responses plus `bytesPerKey` for each key. A response must also fit into one string.
 */
const listingBytesMax = Math.min(getHeapStatistics().heap_size_limit / 10, 500 * 2 ** 20);
const bytesPerKey = 600;

/** Throws `SourceFault` if a listing of this size would exhaust the heap. */
export function checkListingSize(responseBytes: number, keys: number): void {
  if (responseBytes + keys * bytesPerKey <= listingBytesMax) return;
  throw new SourceFault(
    `the keys under the map's common prefix exceed the limit of ${Math.floor(listingBytesMax / 2 ** 20)} MiB: ` +
      'split the map into several with longer prefixes, or raise the heap limit with NODE_OPTIONS=--max-old-space-size',
  );
}

/** A key and its value in the source store (etcd or Consul) at one revision. */
export interface SourceKeyValueEntry {
  readonly key: string;
  /** Revision of the key. A restored or replaced store may reuse it for another value. */
  readonly revision: string;
  /** The key's value in etcd or Consul, or null if the key was deleted. */
  readonly value: string | null;
  /** Set if the key or the value is not text. The value is then empty. */
  readonly error?: string;
}

/** Decodes a key and its value without replacing any byte. `value` is null for a deleted key. */
export function decodeEntry(
  keyBytes: Buffer,
  revision: string,
  value: Buffer | null,
): SourceKeyValueEntry {
  const key = isUtf8(keyBytes) ? keyBytes.toString() : escapeBytes(keyBytes);
  if (value === null) return { key, revision, value };
  // Consul itself replaces the invalid bytes of a key with U+FFFD.
  if (!isUtf8(keyBytes) || key.includes('\uFFFD')) {
    return { key, revision, value: '', error: 'the key is not valid UTF-8' };
  }
  try {
    return { key, revision, value: decodeText(value) };
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
  }
  const error = 'the value is not UTF-8 text: it is binary or in an encoding such as Windows-1252';
  return { key, revision, value: '', error };
}

const escapeBytes = (bytes: Buffer): string =>
  bytes
    .toString('latin1')
    .replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`);

export interface SourceKeyValueBatch {
  /** Position of the source store after this batch, for display, such as `revision 42`. */
  readonly standing: string;
  /**
   * True if `entries` lists all keys in the source store. False if it contains only the changes
   * since the previous batch.
   */
  readonly isWhole: boolean;
  readonly entries: readonly SourceKeyValueEntry[];
}

/** The keys that have been mirrored so far, each with the revision that was copied. */
export interface MirroredKeyRevisions {
  entries(): Iterable<readonly [key: string, revision: string]>;
}

/** An external key-value store whose keys and changes can be mirrored. */
export interface KeyValueStoreSource {
  /** Display name of the store. */
  readonly name: string;
  /**
   * Yields a full listing of the store's keys, and then batches of changes, until `signal` aborts.
   * Throws if the store is unreachable or rejects a request. Each call starts with a new full
   * listing.
   *
   * `mirrored` holds the keys copied so far. The caller deletes the record of any such key that a
   * full listing omits, so implementations must first confirm that the key was really deleted.
   */
  follow(signal: AbortSignal, mirrored: MirroredKeyRevisions): AsyncGenerator<SourceKeyValueBatch>;
}

/** The source store is unreachable or returned an error or an unexpected response. */
export class SourceFault extends Error {
  override readonly name = 'SourceFault';
}

/**
 * Throws `SourceFault` if a key is missing from etcd or Consul because of data loss rather than a
 * deletion. Deleting a key always raises the store's revision. If the current revision is not
 * higher than the revision at which the key was copied, the store has lost data or is a different
 * cluster.
 */
export function assertMissingKeyWasDeleted(
  store: string,
  key: string,
  copied: string,
  current: string,
): void {
  if (BigInt(current) > BigInt(copied)) return;
  throw new SourceFault(
    `key "${key}" was copied at revision ${copied} but is missing from ${store}, which is only ` +
      `at revision ${current}. The store has lost data or is a different cluster, so no record ` +
      'was removed. To keep the records of missing keys, delete the state file and start again; ' +
      'to remove them, pass --allow-mass-delete',
  );
}

/** A complete HTTP response of the source store. */
export interface SourceResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly body: string;
}

/**
 * Sends an HTTP request to etcd or Consul and reads the whole response. Throws `SourceFault` unless
 * the response arrives in time and its status is 2xx or one of `alsoStatuses`.
 */
export async function fetchFromKeyValueStore(
  url: string,
  options: RequestInit & { readonly signal: AbortSignal },
  ...alsoStatuses: number[]
): Promise<SourceResponse> {
  const deadline = createDeadline(options.signal, sourceTimeoutMs);
  let response: SourceResponse;
  try {
    const reply = await fetch(url, { ...options, signal: deadline.signal });
    response = { status: reply.status, headers: reply.headers, body: await readBody(reply) };
  } catch (error) {
    if (options.signal.aborted || error instanceof SourceFault) throw error;
    if (!deadline.signal.aborted) throw connectionFault(url, error);
    throw new SourceFault(`${url} did not respond within ${sourceTimeoutMs / 1_000} s`);
  } finally {
    deadline.end();
  }
  const { status, body } = response;
  if (status < 300 || alsoStatuses.includes(status)) return response;
  throw new SourceFault(`${url} responded with status ${status}: ${body.trim().slice(0, 300)}`);
}

async function readBody({ body }: Response): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
    checkListingSize((bytes += chunk.length), 0);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

export function connectionFault(url: string, error: unknown): SourceFault {
  const { cause } = error as { cause?: { code?: unknown } };
  return new SourceFault(`cannot reach ${url}: ${String(cause?.code ?? error)}`);
}

/** Returns a signal that aborts when `parent` does, after `ms`, or when `end` is called. */
export function createDeadline(
  parent: AbortSignal,
  ms: number,
): { readonly signal: AbortSignal; end(): void } {
  const controller = new AbortController();
  const timer = setTimeout(end, ms).unref();
  function end(): void {
    clearTimeout(timer);
    parent.removeEventListener('abort', end);
    controller.abort();
  }
  if (parent.aborted) end();
  else parent.addEventListener('abort', end);
  return { signal: controller.signal, end };
}

/** Parses a JSON response. Returns undefined if the text is not JSON. */
export function parseResponse(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return undefined;
  }
}
