import { setTimeout as pause } from 'node:timers/promises';
import { ask, SourceFault, type Batch, type Entry, type KeySource } from './key-source.js';

/** From the end of one watch to the next. */
const reopenMs = 500;
/** Keys in one answer; etcd sends at most so much as fits into its own limits. */
const pageKeysMax = 1_000;

interface KeyValue {
  readonly key: string;
  readonly value?: string;
  readonly mod_revision: string;
}
interface Header {
  readonly revision?: string;
}
interface Range {
  readonly header?: Header;
  readonly kvs?: readonly KeyValue[];
  readonly more?: boolean;
}
interface Watched {
  readonly error?: { readonly message?: string };
  readonly result?: {
    readonly header?: Header;
    readonly canceled?: boolean;
    readonly cancel_reason?: string;
    readonly compact_revision?: string;
    readonly events?: readonly { readonly type?: 'DELETE'; readonly kv: KeyValue }[];
  };
}

export interface EtcdOptions {
  /** `http://127.0.0.1:2379`. */
  readonly url: string;
  readonly prefix: string;
  readonly login: { readonly user: string; readonly password: string } | null;
}

/** Through the JSON gateway that every etcd server from 3.4 on has: no client library is needed. */
export class EtcdSource implements KeySource {
  readonly name: string;
  private readonly range: { readonly key: string; readonly range_end: string };

  constructor(private readonly options: EtcdOptions) {
    this.name = `etcd at ${options.url}`;
    this.range = { key: encoded(options.prefix || '\0'), range_end: endOf(options.prefix) };
  }

  async *follow(signal: AbortSignal): AsyncGenerator<Batch> {
    const headers = await this.headers(signal);
    const post = (path: string, body: object): Promise<Response> =>
      ask(`${this.options.url}/v3/${path}`, {
        method: 'POST',
        headers,
        signal,
        body: JSON.stringify(body),
      });
    const { entries, revision } = await this.all(post);
    yield { standing: `revision ${revision}`, isWhole: true, entries };
    let since = BigInt(revision) + 1n;
    while (!signal.aborted) {
      const create_request = { ...this.range, start_revision: String(since) };
      const { body } = await post('watch', { create_request });
      for await (const line of linesOf(body as AsyncIterable<Uint8Array>)) {
        const { result, error } = JSON.parse(line) as Watched;
        if (result === undefined || result.canceled === true) {
          // Such as: what comes next has been compacted.
          throw new SourceFault(error?.message ?? result?.cancel_reason ?? 'etcd ended the watch');
        }
        if (result.events === undefined) continue;
        const at = result.header?.revision ?? '0';
        const changes = result.events.map(({ type, kv }) => entryOf(kv, type === 'DELETE'));
        yield { standing: `revision ${at}`, isWhole: false, entries: changes };
        since = BigInt(at) + 1n;
      }
      await pause(reopenMs, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Every page is read at the revision of the first. */
  private async all(
    post: (path: string, body: object) => Promise<Response>,
  ): Promise<{ entries: Entry[]; revision: string }> {
    const entries: Entry[] = [];
    let revision: string | null = null;
    for (let { key } = this.range, more = true; more;) {
      const at = revision === null ? {} : { revision };
      const asked = { key, range_end: this.range.range_end, limit: pageKeysMax, ...at };
      const page = (await (await post('kv/range', asked)).json()) as Range;
      revision ??= page.header?.revision ?? '0';
      const { kvs = [] } = page;
      for (const kv of kvs) entries.push(entryOf(kv, false));
      more = page.more === true;
      key = Buffer.concat([Buffer.from(kvs.at(-1)?.key ?? '', 'base64'), Buffer.of(0)]).toString(
        'base64',
      );
    }
    return { entries, revision: revision ?? '0' };
  }

  private async headers(signal: AbortSignal): Promise<Record<string, string>> {
    const { url, login } = this.options;
    if (login === null) return {};
    const body = JSON.stringify({ name: login.user, password: login.password });
    const reply = await ask(`${url}/v3/auth/authenticate`, { method: 'POST', body, signal });
    const { token } = (await reply.json()) as { token?: string };
    if (token === undefined) throw new SourceFault('etcd gave no token for this user');
    return { authorization: token };
  }
}

const encoded = (text: string): string => Buffer.from(text).toString('base64');

/** The first key behind all that begin with `prefix`; without one, there is no end. */
function endOf(prefix: string): string {
  const bytes = Buffer.from(prefix);
  for (let at = bytes.length - 1; at >= 0; at -= 1) {
    const byte = bytes[at] ?? 0;
    if (byte === 0xff) continue;
    return Buffer.concat([bytes.subarray(0, at), Buffer.of(byte + 1)]).toString('base64');
  }
  return encoded('\0');
}

const entryOf = ({ key, value = '', mod_revision }: KeyValue, isRemoved: boolean): Entry => ({
  key: Buffer.from(key, 'base64').toString('utf8'),
  revision: mod_revision,
  value: isRemoved ? null : Buffer.from(value, 'base64').toString('utf8'),
});

/** Ends with the connection, which is cut when nothing has changed for minutes. */
async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = '';
  const parts = chunks[Symbol.asyncIterator]();
  for (;;) {
    const part = await parts.next().catch(() => null);
    if (part === null || part.done === true) return;
    const lines = (rest + decoder.decode(part.value, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    yield* lines.filter((line) => line.trim() !== '');
  }
}
