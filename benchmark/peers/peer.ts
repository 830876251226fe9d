// To add a store, implement `PeerClient` and a function that starts its servers. Register them in
// clients.ts and servers.ts, and add the store's guarantees to the method in docs/benchmarks.md.

/**
 * A peer is a replicated key-value store that the benchmark compares. Each
 * peer consists of servers, which the harness starts, and a client that runs in a load process.
 */
export type PeerName = 'metad' | 'etcd' | 'zookeeper' | 'jetstream';

/** Tells a load process how to connect to a store. Must be serializable as JSON. */
export interface PeerAddress {
  readonly peer: PeerName;
  /** Loopback ports or URLs, in the format that the store's client expects. */
  readonly endpoints: readonly string[];
  readonly settings?: Readonly<Record<string, number | string>>;
  readonly client?: ClientKind;
}

/**
 * The client implementation. `lean` encodes messages directly and uses callbacks to minimize client
 * overhead, which shows the servers' limit. `library` is the package that a Node service would use.
 */
export type ClientKind = 'lean' | 'library';

/** Completion callback, called exactly once per request. An error means "not acknowledged". */
export type Done = (error: Error | null) => void;

/** A store's client. It uses callbacks instead of promises, because client overhead is measured. */
export interface PeerClient {
  /** Writes a record that may not exist yet. */
  insert(record: number, value: string, done: Done): void;
  put(record: number, value: string, done: Done): void;
  /** Writes several records atomically, on the condition that all of them exist. */
  transact?(records: readonly number[], value: string, done: Done): void;
  /** Reads a record with the strongest consistency that the store offers; see `guarantees`. */
  get(record: number, done: Done): void;
  close(): Promise<void>;
}

/** One contender for locks, with its own connection to the store. */
export interface LockClient {
  /** Waits until the named lock is acquired, and returns the function that releases the lock. */
  lock(name: string): Promise<() => Promise<void>>;
  close(): Promise<void>;
}

export interface PeerServers {
  readonly name: PeerName;
  readonly address: PeerAddress;
  readonly version: string;
  /** The store's guarantees for an acknowledged put and for a get, one sentence each. */
  readonly guarantees: { readonly put: string; readonly get: string };
  /** True if the server is compiled ahead of time and therefore needs little warm-up. */
  readonly isCompiled?: boolean;
  /** Returns the ids of the top-level server processes, for measuring CPU and memory use. */
  readonly pids: () => readonly number[];
  /** Returns the server process ids grouped by component, such as nodes and broker. */
  readonly groups?: () => Readonly<Record<string, readonly number[]>>;
  /**
   * Returns the leaders and their terms, or null if there is no leader. Undefined for stores
   * without elections.
   */
  leaders?(): Promise<string | null>;
  /** Resolves when the background work for all acknowledged commands has finished. */
  settled?(): Promise<void>;
  stop(): Promise<void>;
}

export interface PeerOptions {
  /** An empty directory on the file system that all peers share. */
  readonly directory: string;
}
