import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import {
  checkListingSize,
  connectionFault,
  createDeadline,
  decodeEntry,
  parseResponse,
  relistMs,
  fetchFromKeyValueStore,
  assertMissingKeyWasDeleted,
  SourceFault,
  type SourceKeyValueBatch,
  type SourceKeyValueEntry,
  type KeyValueStoreSource,
  type MirroredKeyRevisions,
} from './key-source.js';

/** Delay before the keys are listed again after a watch has ended. */
const reopenMs = 500;
/** Maximum number of keys per page. etcd also applies its own size limits. */
const pageKeysMax = 1_000;

const revisionSchema = z.string().regex(/^\d+$/);
const keyValueSchema = z.object({
  key: z.string(),
  value: z.string().default(''),
  mod_revision: revisionSchema,
});
const rangeSchema = z.object({
  header: z.object({ revision: revisionSchema }),
  kvs: z.array(keyValueSchema).default([]),
  more: z.boolean().default(false),
});
const watchMessageSchema = z.object({
  error: z.object({ message: z.string() }).optional(),
  result: z
    .object({
      header: z.object({ revision: revisionSchema.optional() }).optional(),
      created: z.boolean().optional(),
      canceled: z.boolean().optional(),
      cancel_reason: z.string().optional(),
      compact_revision: z.string().optional(),
      events: z.array(z.object({ type: z.string().optional(), kv: keyValueSchema })).default([]),
    })
    .optional(),
});
const tokenSchema = z.object({ token: z.string() });

type RequestHeaders = Readonly<Record<string, string>>;

interface EtcdOptions {
  /** Base URL of etcd, such as `http://127.0.0.1:2379`. */
  readonly url: string;
  readonly prefix: string;
  readonly login: { readonly user: string; readonly password: string } | null;
}

/** Reads keys through the JSON gateway of etcd 3.4 or later, so no client library is needed. */
export class EtcdSource implements KeyValueStoreSource {
  readonly name: string;
  private readonly range: { readonly key: string; readonly range_end: string };

  constructor(private readonly options: EtcdOptions) {
    this.name = `etcd at ${options.url}`;
    this.range = { key: encoded(options.prefix || '\0'), range_end: endOf(options.prefix) };
  }

  /**
   * A watch is never resumed, because etcd may have been restored or replaced while the connection
   * was down, and its revisions do not reveal that. Each watch starts from a new listing instead.
   */
  async *follow(
    signal: AbortSignal,
    mirrored: MirroredKeyRevisions,
  ): AsyncGenerator<SourceKeyValueBatch> {
    while (!signal.aborted) {
      const headers = await this.headers(signal);
      const { entries, revision } = await this.list(headers, signal);
      const listed = new Set(entries.map(({ key }) => key));
      for (const [key, copied] of mirrored.entries()) {
        const isMissing = key.startsWith(this.options.prefix) && !listed.has(key);
        if (isMissing) assertMissingKeyWasDeleted(this.name, key, copied, revision);
      }
      yield { standing: `revision ${revision}`, isWhole: true, entries };
      yield* this.watch(BigInt(revision), headers, signal);
      await pause(reopenMs, undefined, { signal }).catch(() => undefined);
    }
  }

  /**
   * Yields the changes after the revision `listed`. The watch ends after `relistMs`, so that a
   * connection that has silently died is noticed.
   */
  private async *watch(
    listed: bigint,
    headers: RequestHeaders,
    signal: AbortSignal,
  ): AsyncGenerator<SourceKeyValueBatch> {
    const url = `${this.options.url}/v3/watch`;
    const create_request = { ...this.range, start_revision: String(listed + 1n) };
    const deadline = createDeadline(signal, relistMs);
    try {
      const body = JSON.stringify({ create_request });
      const request = { method: 'POST', headers, body, signal: deadline.signal };
      const response = await fetch(url, request).catch((error: unknown) => {
        throw signal.aborted ? error : connectionFault(url, error);
      });
      if (!response.ok || response.body === null) {
        throw new SourceFault(`${url} responded with status ${response.status}`);
      }
      for await (const line of linesOf(response.body)) {
        const { result, error } = watchMessageSchema.safeParse(parseResponse(line)).data ?? {};
        // The changes that etcd has compacted away are found by the next listing.
        if (result?.compact_revision !== undefined) return;
        if (result === undefined || result.canceled === true) {
          const reason = error?.message ?? result?.cancel_reason ?? 'unexpected response';
          throw new SourceFault(`${this.name} ended the watch: ${reason}`);
        }
        const current = BigInt(result.header?.revision ?? listed);
        if (result.created === true && current < listed) {
          // etcd would accept the watch and silently omit all changes up to the requested revision.
          throw new SourceFault(
            `${this.name} has gone back from revision ${listed} to ${current}: it was restored or has lost data, so all keys are read again`,
          );
        }
        const changes = result.events.map(({ type, kv }) => entryOf(kv, type === 'DELETE'));
        const last = changes.at(-1);
        if (last === undefined) continue;
        // The revision in the header is ahead of the events while etcd sends a backlog.
        yield { standing: `revision ${last.revision}`, isWhole: false, entries: changes };
      }
    } finally {
      deadline.end();
    }
  }

  /** Lists all keys under the prefix. Every page is read at the revision of the first page. */
  private async list(
    headers: RequestHeaders,
    signal: AbortSignal,
  ): Promise<{ entries: SourceKeyValueEntry[]; revision: string }> {
    const { url } = this.options;
    const entries: SourceKeyValueEntry[] = [];
    let revision: string | undefined;
    let bytes = 0;
    let { key } = this.range;
    for (;;) {
      const body = JSON.stringify({ ...this.range, key, limit: pageKeysMax, revision });
      const request = { method: 'POST', headers, body, signal };
      const response = await fetchFromKeyValueStore(`${url}/v3/kv/range`, request);
      const page = rangeSchema.safeParse(parseResponse(response.body)).data;
      if (page === undefined) {
        throw new SourceFault(
          `the response from ${url} is not a list of keys: check that the URL points to etcd`,
        );
      }
      checkListingSize((bytes += response.body.length), entries.length + page.kvs.length);
      revision ??= page.header.revision;
      for (const kv of page.kvs) entries.push(entryOf(kv, false));
      const last = page.kvs.at(-1);
      if (!page.more || last === undefined) return { entries, revision };
      key = Buffer.concat([Buffer.from(last.key, 'base64'), Buffer.of(0)]).toString('base64');
    }
  }

  private async headers(signal: AbortSignal): Promise<RequestHeaders> {
    const { url, login } = this.options;
    if (login === null) return {};
    const body = JSON.stringify({ name: login.user, password: login.password });
    const request = { method: 'POST', body, signal };
    const reply = await fetchFromKeyValueStore(`${url}/v3/auth/authenticate`, request);
    const { data } = tokenSchema.safeParse(parseResponse(reply.body));
    if (data === undefined)
      throw new SourceFault('etcd did not return an authentication token for this user');
    return { authorization: data.token };
  }
}

const encoded = (text: string): string => Buffer.from(text).toString('base64');

/**
 * Returns the exclusive end of the etcd key range for `prefix`. An empty prefix gives an unbounded
 * range.
 */
function endOf(prefix: string): string {
  const bytes = Buffer.from(prefix);
  for (let at = bytes.length - 1; at >= 0; at -= 1) {
    const byte = bytes[at] ?? 0;
    if (byte === 0xff) continue;
    return Buffer.concat([bytes.subarray(0, at), Buffer.of(byte + 1)]).toString('base64');
  }
  return encoded('\0');
}

const entryOf = (
  { key, value, mod_revision }: z.infer<typeof keyValueSchema>,
  isRemoved: boolean,
): SourceKeyValueEntry =>
  decodeEntry(
    Buffer.from(key, 'base64'),
    mod_revision,
    isRemoved ? null : Buffer.from(value, 'base64'),
  );

/** Yields the complete lines of a watch stream until the connection closes or fails. */
async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = '';
  const parts = chunks[Symbol.asyncIterator]();
  for (;;) {
    const part = await parts.next().catch(() => null);
    if (part === null || part.done === true) return;
    const [first = '', ...others] = decoder.decode(part.value, { stream: true }).split('\n');
    const lines = [rest + first, ...others];
    rest = lines.pop() ?? '';
    yield* lines.filter((line) => line.trim() !== '');
  }
}
