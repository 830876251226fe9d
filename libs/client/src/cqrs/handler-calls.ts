import type { LoggerService } from '@nestjs/common';
import type { FailurePlace, HandlerFailure } from './handler-failure.js';

export interface HandlerLimits {
  /** A call that takes longer is reported, and goes on. */
  readonly slowMs: number;
  /**
   * Time after which a subscription that stops abandons its handlers. Only a read model has this limit,
   * because a rollback undoes all that its handlers have done.
   */
  readonly stopMs?: number;
}

export type SlowCall = { readonly message: string; readonly time: string } & FailurePlace;

/** Time in which the transaction of an abandoned handler is rolled back. */
const unwindMsMax = 3_000;

const abandoned = (): Error => new Error('the handler was abandoned');

interface Call {
  /** Returns the failure that says which call this is. */
  fail(cause: unknown): HandlerFailure;
  reject(error: Error): void;
}

export interface HandlerCallsDependencies extends HandlerLimits {
  readonly title: string;
  readonly logger: Pick<LoggerService, 'warn' | 'error'>;
  /** Is called when a call has become slow, and with null when that call has ended. */
  readonly onSlow?: ((call: SlowCall | null) => void) | undefined;
}

/**
 * Watches the calls of one subscription's handlers, which run one at a time. Nothing can end a handler, so a
 * subscription abandons one only when it stops. No later call then runs beside the abandoned one.
 */
export class HandlerCalls {
  slowCall: SlowCall | null = null;
  isAbandoned = false;
  private current: Call | null = null;
  /** All calls share one timer, because a build makes tens of thousands per second. */
  private timer: NodeJS.Timeout | null = null;

  constructor(private readonly dependencies: HandlerCallsDependencies) {}

  /** Returns the result of `call`, or rejects as soon as the call is abandoned. */
  run(call: () => Promise<void> | void, fail: Call['fail']): Promise<void> | void {
    if (this.isAbandoned) throw abandoned();
    const result = call();
    if (result === undefined) return;
    this.timer ??= setTimeout(() => this.reportSlowCall(), this.dependencies.slowMs).unref();
    this.timer.refresh();
    return new Promise((resolve, reject) => {
      this.current = { fail, reject };
      Promise.resolve(result).then(
        () => resolve(this.endCall()),
        (error: Error) => {
          this.endCall();
          reject(error);
        },
      );
    });
  }

  /** Waits for `running`, and abandons the handlers after `stopMs`. A store that hangs is left behind. */
  async finish(running: Promise<void>): Promise<void> {
    const { stopMs } = this.dependencies;
    let timer: NodeJS.Timeout | undefined;
    const overdue = new Promise<void>((resolve) => {
      if (stopMs === undefined) return;
      timer = setTimeout(() => {
        this.abandon();
        timer = setTimeout(resolve, unwindMsMax);
      }, stopMs);
    });
    await Promise.race([running, overdue]).finally(() => {
      clearTimeout(timer);
      clearTimeout(this.timer ?? undefined);
    });
  }

  private abandon(): void {
    const { current, dependencies } = this;
    this.isAbandoned = true;
    if (current === null) return;
    const outcome = `was abandoned ${dependencies.stopMs} ms after its subscription began to stop`;
    dependencies.logger.warn(current.fail(null).describe(dependencies.title, outcome));
    this.endCall();
    current.reject(abandoned());
  }

  private endCall(): void {
    this.current = null;
    if (this.slowCall === null) return;
    this.slowCall = null;
    this.dependencies.onSlow?.(null);
  }

  private reportSlowCall(): void {
    if (this.current === null) return;
    const { title, logger, slowMs, onSlow } = this.dependencies;
    const failure = this.current.fail(null);
    const outcome = `has not returned within ${slowMs} ms and is blocking later events`;
    const message = failure.describe(title, outcome);
    this.slowCall = { message, time: new Date().toISOString(), ...failure.place };
    logger.warn(message);
    onSlow?.(this.slowCall);
  }
}
