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

/** The keys that have been mirrored so far, each with the revision that was copied. */
export interface MirroredKeys {
  entries(): Iterable<readonly [key: string, revision: string]>;
}

/** Another store, followed from now on. */
export interface KeySource {
  /** How a person would name it. */
  readonly name: string;
  /**
   * All keys first, then changes as they come. Ends with `signal`. Throws when the other store
   * refuses or cannot be reached: who calls it again gets all keys again. A whole batch removes the
   * record of every `mirrored` key that it omits, so a source first checks that the key was deleted.
   */
  follow(signal: AbortSignal, mirrored: MirroredKeys): AsyncGenerator<Batch>;
}

/** What the other store said instead of what it was asked for. */
export class SourceFault extends Error {
  override readonly name = 'SourceFault';
}

/**
 * A deletion has a higher revision than the value that it deletes. Throws `SourceFault` if the
 * store lacks a key and has not reached such a revision, because it cannot have deleted the key.
 */
export function checkRemoval(store: string, key: string, copied: string, current: string): void {
  if (BigInt(current) > BigInt(copied)) return;
  throw new SourceFault(
    `${store} lacks "${key}", which was copied at revision ${copied}, and is only at revision ` +
      `${current}: it has lost data or is another cluster, so no record was removed. To mirror ` +
      'it anyway and keep the records of missing keys, delete the state file and start again',
  );
}

/** Throws `SourceFault` unless the status is 2xx or one of `alsoStatuses`. */
export async function ask(
  url: string,
  options: RequestInit,
  ...alsoStatuses: number[]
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
  if (response.ok || alsoStatuses.includes(response.status)) return response;
  const text = (await response.text()).trim().slice(0, 300);
  throw new SourceFault(`${url} answers ${response.status}: ${text}`);
}
