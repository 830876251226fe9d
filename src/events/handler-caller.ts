import { Inject, Injectable } from '@nestjs/common';
import { UnhandledExceptionBus } from '@nestjs/cqrs';
import { maxHandlerLossesPerStatusReport, type FailingHandler } from '@metad/contract/node-report';
import type { CommittedEvent } from '@metad/eventsourcing';
import { backoffMs, type Clock } from '@metad/foundation';
import type { Logger } from '../common/logger.js';
import { CLOCK, LOGGER } from '../common/tokens.js';

/** A call that takes longer is reported. It is not repeated, because it may still have its effect. */
export const slowHandlerMs = 30_000;
export const handlerRetryMsMax = 30_000;
const BACKOFF = { baseMs: 100, capMs: handlerRetryMsMax };

type FailureReason = 'error' | 'timeout';

/** The work that one handler, or one command of a saga, must do for an event. */
export interface HandlerCall {
  readonly name: string;
  readonly event: CommittedEvent;
  /** The event or command that `UnhandledExceptionBus` names as the cause of an error. */
  readonly cause: object;
  readonly attempt: () => unknown;
}

/** Calls the application's handlers until they succeed, and reports their failures. */
@Injectable()
export class HandlerCaller {
  /** The failed and slow attempts of each handler since the process started. */
  readonly failureCounts = new Map<string, Record<FailureReason, number>>();
  private readonly failingCalls = new Map<HandlerCall, FailingHandler>();

  constructor(
    private readonly exceptions: UnhandledExceptionBus,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'error'>,
  ) {}

  /** Starts a handler's counters at 0, so that Prometheus sees its first failure as an increase. */
  register(name: string): Record<FailureReason, number> {
    const counts = this.failureCounts.get(name) ?? { error: 0, timeout: 0 };
    this.failureCounts.set(name, counts);
    return counts;
  }

  /** Returns the failed or slow calls that hold back their partitions, the oldest first. */
  listFailing(): FailingHandler[] {
    return [...this.failingCalls.values()].slice(0, maxHandlerLossesPerStatusReport);
  }

  /** Returns true once an attempt has succeeded, or false if `signal` has ended the retries. */
  async callUntilDone(call: HandlerCall, signal: AbortSignal): Promise<boolean> {
    try {
      for (let retries = 0; ; retries += 1) {
        if (await this.attempt(call)) return true;
        await this.wait(backoffMs(BACKOFF, retries), signal);
        if (signal.aborted) return false;
      }
    } finally {
      this.failingCalls.delete(call);
    }
  }

  private async attempt(call: HandlerCall): Promise<boolean> {
    const cancelReport = this.clock.after(slowHandlerMs, () =>
      this.report(call, 'timeout', new Error(`the call has taken more than ${slowHandlerMs} ms`)),
    );
    try {
      await call.attempt();
      return true;
    } catch (exception) {
      this.report(call, 'error', exception);
      this.exceptions.publish({ cause: call.cause, exception });
      return false;
    } finally {
      cancelReport();
    }
  }

  private report(call: HandlerCall, reason: FailureReason, error: unknown): void {
    const { name: handler, event } = call;
    const { type, partition, index } = event;
    this.register(handler)[reason] += 1;
    if (!this.failingCalls.has(call))
      this.failingCalls.set(call, { handler, partition, index, since: this.clock.now() });
    this.logger.error(
      { err: error, handler, event: type, partition, index },
      'the application has not handled an event; the later events of its partition wait until it has',
    );
  }

  private wait(ms: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        signal.removeEventListener('abort', end);
        resolve();
      };
      const cancel = this.clock.after(ms, end);
      signal.addEventListener('abort', end);
    });
  }
}
