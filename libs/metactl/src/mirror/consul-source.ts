import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import {
  checkListingSize,
  decodeEntry,
  parseResponse,
  relistMs,
  type SourceResponse,
  fetchFromKeyValueStore,
  assertMissingKeyWasDeleted,
  SourceFault,
  type SourceKeyValueBatch,
  type SourceKeyValueEntry,
  type KeyValueStoreSource,
  type MirroredKeyRevisions,
} from './key-source.js';

/** Delay after a blocking query that reported no change, in case a proxy does not let it block. */
const unchangedPauseMs = 1_000;
/** Number of missing keys that are looked up at the same time. */
const lookupsMax = 8;

const pairs = z.array(
  z.object({ Key: z.string(), Value: z.string().nullable(), ModifyIndex: z.number() }),
);

interface Reading {
  readonly index: number;
  readonly entries: readonly SourceKeyValueEntry[];
  /**
   * True if Consul reported that ACLs hid some keys from the listing. Only Consul 1.11 and later
   * report this, and never to anonymous callers.
   */
  readonly isFiltered: boolean;
}

interface ConsulOptions {
  /** Base URL of Consul, such as `http://127.0.0.1:8500`. */
  readonly url: string;
  readonly prefix: string;
  readonly token: string | null;
}

/**
 * Reads keys from Consul for mirroring. Consul signals that something changed under a prefix, but
 * not which keys changed, so each update lists all keys again.
 *
 * A key can be missing from a listing because it was deleted or because the token may not read it.
 * If no readable key is left, the listing returns 404, just as for an empty prefix. Reading a
 * single key tells the cases apart: 404 means deleted and 403 means forbidden. Each previously
 * copied key that is missing from a listing is therefore read individually before its record is
 * deleted.
 */
export class ConsulSource implements KeyValueStoreSource {
  readonly name: string;

  constructor(private readonly options: ConsulOptions) {
    this.name = `Consul at ${options.url}`;
  }

  async *follow(
    signal: AbortSignal,
    mirrored: MirroredKeyRevisions,
  ): AsyncGenerator<SourceKeyValueBatch> {
    const { prefix } = this.options;
    let index = 0;
    while (!signal.aborted) {
      const waiting = index === 0 ? '' : `&index=${index}&wait=${relistMs}ms`;
      const listing = await this.read(prefix, `recurse&consistent${waiting}`, signal);
      // A listing with the same index is still yielded, because a replaced store can have it too.
      const isUnchanged = listing.index === index;
      // Consul's index can decrease after Consul is restored from a backup. Reset the index in that
      // case, so that the next blocking query does not wait for the old, higher index.
      index = listing.index < index ? 0 : listing.index;
      const listed = new Set(listing.entries.map(({ key }) => key));
      const missing = [...mirrored.entries()].filter(
        ([key]) => key.startsWith(prefix) && !listed.has(key),
      );
      if (listed.size === 0) await this.checkRoot(signal);
      if (listed.size === 0 && missing.length === 0 && prefix !== '') {
        // An empty listing may mean that the Consul token lacks read access. Reading the prefix as
        // a single key throws in that case.
        await this.read(prefix, 'consistent', signal);
      }
      const entries = [...listing.entries, ...(await this.stillPresent(missing, signal))];
      yield {
        standing: `index ${listing.index}${listing.isFiltered ? ' (ACLs hide some keys)' : ''}`,
        isWhole: true,
        entries: entries.filter((entry) => !isFolder(entry)),
      };
      if (isUnchanged) await pause(unchangedPauseMs, undefined, { signal });
    }
  }

  /**
   * Reads each key that was missing from a Consul listing, and returns the keys that still exist.
   * Throws if it cannot confirm that the remaining keys were deleted.
   */
  private async stillPresent(
    missing: readonly (readonly [key: string, revision: string])[],
    signal: AbortSignal,
  ): Promise<SourceKeyValueEntry[]> {
    const present: SourceKeyValueEntry[] = [];
    for (let from = 0; from < missing.length; from += lookupsMax) {
      const lookups = missing.slice(from, from + lookupsMax).map(async ([key, revision]) => {
        const { index, entries } = await this.read(key, 'consistent', signal);
        if (entries.length === 0)
          assertMissingKeyWasDeleted(this.name, key, revision, String(index));
        present.push(...entries);
      });
      await Promise.all(lookups);
    }
    return present;
  }

  /**
   * Throws unless the URL points to the root of Consul's key-value API. With a wrong URL or proxy
   * path, Consul answers 404 for every key, which looks as if all keys were deleted. The check
   * sends a read without a key, which Consul rejects with 400 only at the root.
   */
  private async checkRoot(signal: AbortSignal): Promise<void> {
    const { url } = this.options;
    const response = await this.get('', signal, 400, 403, 404);
    if (response.status === 400) return;
    throw new SourceFault(`${url} is not the root of Consul's API: check the URL and any proxy`);
  }

  private async read(key: string, query: string, signal: AbortSignal): Promise<Reading> {
    const { url } = this.options;
    const path = key.split('/').map(encodeURIComponent).join('/');
    const response = await this.get(`${path}?${query}`, signal, 403, 404);
    const { body } = response;
    if (response.status === 403) {
      throw new SourceFault(
        `this token may not read "${key}" in ${this.name} (403: ${body.trim().slice(0, 300)}): ` +
          'check CONSUL_HTTP_TOKEN and its policies',
      );
    }
    const index = Number(response.headers.get('x-consul-index') ?? 0);
    if (!(index > 0))
      throw new SourceFault(
        `the response from ${url} has no X-Consul-Index header: check that the URL points to Consul`,
      );
    return {
      index,
      entries: response.status === 404 ? [] : entriesIn(body, url),
      isFiltered: response.headers.get('x-consul-results-filtered-by-acls') === 'true',
    };
  }

  private get(
    path: string,
    signal: AbortSignal,
    ...alsoStatuses: number[]
  ): Promise<SourceResponse> {
    const { url, token } = this.options;
    const headers = token === null ? {} : { 'x-consul-token': token };
    return fetchFromKeyValueStore(`${url}/v1/kv/${path}`, { headers, signal }, ...alsoStatuses);
  }
}

/** Consul's web interface stores a folder as an empty key that ends with a slash. */
const isFolder = ({ key, value, error }: SourceKeyValueEntry): boolean =>
  key.endsWith('/') && value === '' && error === undefined;

function entriesIn(body: string, url: string): SourceKeyValueEntry[] {
  const { data } = pairs.safeParse(parseResponse(body));
  if (data === undefined) {
    throw new SourceFault(
      `the response from ${url} is not a list of keys: check that the URL points to Consul`,
    );
  }
  checkListingSize(body.length, data.length);
  return data.map(({ Key, Value, ModifyIndex }) =>
    decodeEntry(Buffer.from(Key), String(ModifyIndex), Buffer.from(Value ?? '', 'base64')),
  );
}
