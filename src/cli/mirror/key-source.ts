/** A key and its value in the source store (etcd or Consul) at one revision. */
export interface SourceKeyEntry {
  readonly key: string;
  /** Revision of the key. It changes with the value and never repeats for the same key. */
  readonly revision: string;
  /** The value, or null if the key was deleted. */
  readonly value: string | null;
}

export interface SourceKeyBatch {
  /** Position of the source store after this batch, for display, such as `revision 42`. */
  readonly standing: string;
  /**
   * True if the batch lists all keys; false if it contains only the changes since the previous
   * batch.
   */
  readonly isWhole: boolean;
  readonly entries: readonly SourceKeyEntry[];
}

/** The keys that have been mirrored so far, each with the revision that was copied. */
export interface MirroredKeys {
  entries(): Iterable<readonly [key: string, revision: string]>;
}

/** An external key-value store whose keys and changes can be mirrored. */
export interface KeySource {
  /** Display name of the store. */
  readonly name: string;
  /**
   * Yields all keys, and then changes as they occur, until `signal` aborts. Throws if the store
   * rejects a request or is unreachable; the next call starts with all keys again. A full batch
   * removes the record of every `mirrored` key that it omits, so a source first checks that the key
   * was deleted.
   */
  follow(signal: AbortSignal, mirrored: MirroredKeys): AsyncGenerator<SourceKeyBatch>;
}

/** The source store is unreachable or returned an error or an unexpected response. */
export class SourceFault extends Error {
  override readonly name = 'SourceFault';
}

/**
 * A deletion has a higher revision than the value that it deletes. Throws `SourceFault` if the
 * store lacks a key and has not reached such a revision, because it cannot have deleted the key.
 */
export function assertKeyCouldBeDeleted(
  store: string,
  key: string,
  copied: string,
  current: string,
): void {
  if (BigInt(current) > BigInt(copied)) return;
  throw new SourceFault(
    `${store} lacks "${key}", which was copied at revision ${copied}, and is only at revision ` +
      `${current}: it has lost data or is another cluster, so no record was removed. To mirror ` +
      'it anyway and keep the records of missing keys, delete the state file and start again',
  );
}

/** Throws `SourceFault` unless the status is 2xx or one of `alsoStatuses`. */
export async function fetchFromSource(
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
  throw new SourceFault(`${url} responded with status ${response.status}: ${text}`);
}
