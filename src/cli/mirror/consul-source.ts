import { ask, SourceFault, type Batch, type KeySource } from './key-source.js';

/** Consul answers when something has changed, or after this time. */
const waitSeconds = 55;

interface Pair {
  readonly Key: string;
  readonly Value: string | null;
  readonly ModifyIndex: number;
}

export interface ConsulOptions {
  /** `http://127.0.0.1:8500`. */
  readonly url: string;
  readonly prefix: string;
  readonly token: string | null;
}

/** Consul tells that something has changed below a prefix, not what: each batch is whole. */
export class ConsulSource implements KeySource {
  readonly name: string;

  constructor(private readonly options: ConsulOptions) {
    this.name = `Consul at ${options.url}`;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<Batch> {
    const { url, prefix, token } = this.options;
    const headers = token === null ? {} : { 'x-consul-token': token };
    const path = prefix.split('/').map(encodeURIComponent).join('/');
    let index = 0;
    while (!signal.aborted) {
      const waiting = index === 0 ? 'consistent' : `index=${index}&wait=${waitSeconds}s`;
      const asked = `${url}/v1/kv/${path}?recurse&${waiting}`;
      const response = await ask(asked, { headers, signal }, 404);
      const next = Number(response.headers.get('x-consul-index') ?? 0);
      if (!(next > 0)) throw new SourceFault(`${url} does not say X-Consul-Index: is it Consul?`);
      const pairs = response.status === 404 ? [] : ((await response.json()) as Pair[]);
      if (next === index) continue;
      // It can go back, after a restore: then the next question must not wait for the old one.
      index = next < index ? 0 : next;
      const entries = pairs
        .filter(({ Key: key }) => !key.endsWith('/')) // Consul's folders.
        .map(({ Key: key, Value: value, ModifyIndex: at }) => ({
          key,
          revision: String(at),
          value: Buffer.from(value ?? '', 'base64').toString('utf8'),
        }));
      yield { standing: `index ${next}`, isWhole: true, entries };
    }
  }
}
