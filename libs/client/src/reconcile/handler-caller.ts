import type { RecordBody } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { checkOptions, optional } from '../coordination/check-options.js';
import { checkBeforeReading } from '../coordination/lease.js';
import { copyData, copyOptions } from '../copy.js';
import { runAsCall } from './current-call.js';
import type { CallContext, RecordHandler, ReconcileResult } from './reconciler-types.js';

const resultChecks = {
  status: () => null,
  requeueAfterMs: optional((value) => (Number.isFinite(value) ? null : 'must be a finite number')),
};

/** Calls the application's handler, with a separate signal for each call. */
export class HandlerCaller {
  private readonly controllers = new Set<AbortController>();

  constructor(
    private readonly clock: Clock,
    private readonly handler: RecordHandler,
    private readonly timeoutMs: number | undefined,
    private readonly stopSignal: AbortSignal,
  ) {
    stopSignal.addEventListener('abort', () => {
      for (const controller of this.controllers) controller.abort(stopSignal.reason);
    });
  }

  /**
   * Returns the handler's result, or null if the call's signal aborted: a handler may then have
   * returned without finishing its work. `onTimeout` does not wait for the handler to settle.
   */
  async call(
    method: keyof RecordHandler,
    record: RecordBody,
    context: Omit<CallContext, 'signal'>,
    kinds: readonly string[],
    onTimeout: (error: Error) => void,
  ): Promise<ReconcileResult | null> {
    const { clock, timeoutMs, stopSignal } = this;
    const controller = new AbortController();
    const signal = checkBeforeReading(controller.signal, () => stopSignal.aborted);
    const timeOut = (): void => {
      const error = new Error(`${method} did not finish within ${timeoutMs} ms (timeoutMs)`);
      controller.abort(Object.assign(error, { name: 'TimeoutError' }));
      onTimeout(error);
    };
    const cancelTimer = timeoutMs === undefined ? null : clock.after(timeoutMs, timeOut);
    this.controllers.add(controller);
    try {
      const call = { namespace: record.namespace, kinds, position: context.position, signal };
      const handle = (): ReturnType<RecordHandler['reconcile']> =>
        this.handler[method]?.(copyData(record), { ...context, signal });
      const result = (await runAsCall(call, handle)) ?? {};
      if (signal.aborted) return null;
      checkOptions(`the result of ${method}`, result, resultChecks);
      return copyOptions(result);
    } catch (error) {
      if (signal.aborted) return null;
      throw error;
    } finally {
      cancelTimer?.();
      this.controllers.delete(controller);
    }
  }
}
