import type { ClientCore } from '../client-core.js';

interface UnsettledCall {
  readonly scope: string;
  readonly key: string;
  onSettled?: (key: string) => void;
}

const callsByClient = new WeakMap<ClientCore, Set<UnsettledCall>>();

/**
 * Tracks the calls of a client's reconcilers with the same scope. A call that ignores its signal can
 * outlast its leadership and its reconciler, and must still keep its record from a second call.
 */
export class UnsettledCalls {
  private readonly calls: Set<UnsettledCall>;

  constructor(
    core: ClientCore,
    private readonly scope: string,
  ) {
    this.calls = callsByClient.get(core) ?? new Set();
    callsByClient.set(core, this.calls);
  }

  /** Registers a call, and returns the function that reports its end. */
  add(key: string): () => void {
    const call: UnsettledCall = { scope: this.scope, key };
    this.calls.add(call);
    return () => {
      this.calls.delete(call);
      call.onSettled?.(key);
    };
  }

  /** Returns the record keys of the current calls. `onSettled` replaces their earlier listener. */
  inherit(onSettled: (key: string) => void): string[] {
    const calls = [...this.calls].filter(({ scope }) => scope === this.scope);
    for (const call of calls) call.onSettled = onSettled;
    return calls.map(({ key }) => key);
  }
}
