/** Tells a read model that it is read within a call of a reconciler, so that it can wait for the call's change. */
import { AsyncLocalStorage } from 'node:async_hooks';

export interface ReconcileCall {
  /** The namespace of the call's record. */
  readonly namespace: string;
  /** The reconciled kind and the watched kinds, whose changes cause calls. */
  readonly kinds: readonly string[];
  readonly position: string;
  readonly signal: AbortSignal;
}

/** Work that a handler has started can outlast its call, so the end of the call empties this holder. */
const storage = new AsyncLocalStorage<{ call: ReconcileCall | null }>();

export const currentReconcileCall = (): ReconcileCall | null => storage.getStore()?.call ?? null;

export async function runAsCall<Result>(
  call: ReconcileCall,
  handler: () => Result,
): Promise<Awaited<Result>> {
  const holder: { call: ReconcileCall | null } = { call };
  try {
    return await storage.run(holder, handler);
  } finally {
    holder.call = null;
  }
}
