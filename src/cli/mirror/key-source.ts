/** A key of another store, as it was when that store was at its `revision`. */
export interface Entry {
  readonly key: string;
  /** Changes with the value, and never repeats for a key. */
  readonly revision: string;
  /** Null: the key was removed. */
  readonly value: string | null;
}

export interface Batch {
  /** Where the other store stands after it, in its own words. */
  readonly standing: string;
  /** Whether these are all the keys that there are, or what has changed since the batch before. */
  readonly isWhole: boolean;
  readonly entries: readonly Entry[];
}

/** Another store, followed from now on. */
export interface KeySource {
  /** How a person would name it. */
  readonly name: string;
  /**
   * All keys first, then changes as they come. Ends with `signal`. Throws when the other store
   * refuses or cannot be reached: who calls it again gets all keys again.
   */
  follow(signal: AbortSignal): AsyncGenerator<Batch>;
}

/** What the other store said instead of what it was asked for. */
export class SourceFault extends Error {
  override readonly name = 'SourceFault';
}

/** Throws `SourceFault` for everything but an answer; `alsoStatus` is one, too. */
export async function ask(
  url: string,
  options: RequestInit,
  alsoStatus?: number,
): Promise<Response> {
  const { signal } = options;
  let response: Response;
  try {
    response = await fetch(url, options);
  } catch (error) {
    if (signal?.aborted === true) throw error;
    const { cause } = error as { cause?: { code?: unknown } };
    throw new SourceFault(`cannot reach ${url}: ${String(cause?.code ?? error)}`);
  }
  if (response.ok || response.status === alsoStatus) return response;
  const text = (await response.text()).trim().slice(0, 300);
  throw new SourceFault(`${url} answers ${response.status}: ${text}`);
}
