/**
 * Before Node 24, every `AsyncLocalStorage` that has been used adds work to each new promise until
 * it is disabled. Jest creates one for each suite and disables none, so a worker would slow down
 * with every suite.
 */
import hooks from 'node:async_hooks';

const storages = [];

class AsyncLocalStorage extends hooks.AsyncLocalStorage {
  constructor(...args) {
    super(...args);
    storages.push(this);
  }
}

Object.defineProperty(hooks, 'AsyncLocalStorage', { value: AsyncLocalStorage });

/** Disables the storages that were created since the previous call. */
export function disableAsyncStorages() {
  for (const storage of storages.splice(0)) storage.disable();
}
