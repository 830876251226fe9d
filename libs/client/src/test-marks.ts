/** The marks by which the Nest modules recognize a test, without importing `@metad/client/testing`. */
import type { CheckpointStore } from './cqrs/checkpoint-store.js';

/** The key of a property that is true for a connection to a `MemoryMetad`, and for its clients. */
export const ON_MEMORY_METAD = Symbol('onMemoryMetad');

/**
 * The length of the incarnation ids of `MemoryMetad`. Those of a real cluster are longer in every release,
 * so a stored position shows which of the two it came from.
 */
export const MEMORY_INCARNATION_LENGTH = 8;

/** What keeps an application under test from the stored state of the same application in service. */
export interface TestIsolation {
  /** Replaces the read models' `schemaPrefix`. Their schemas are dropped when they stop. */
  readonly schemaPrefix: string;
  /** Returns the store that a subscription uses instead of `store`. */
  checkpointsFor(store: CheckpointStore, namespace: string, name: string): CheckpointStore;
}

/** Has an entry for each client that `connectTestingModule` has created. */
export const testIsolations = new WeakMap<object, TestIsolation>();
