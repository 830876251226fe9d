import { Injectable } from '@nestjs/common';

/**
 * Collects fatal errors from the components of a node and passes them to a single listener, which
 * shuts the node down.
 */
@Injectable()
export class FatalErrorReporter {
  private listener: ((error: Error) => void) | null = null;
  private first: Error | null = null;

  report(error: Error): void {
    this.first ??= error;
    this.listener?.(error);
  }

  /**
   * Sets the listener. If a fatal error was already reported, the listener is called with it at
   * once.
   */
  onError(listener: (error: Error) => void): void {
    this.listener = listener;
    if (this.first) listener(this.first);
  }
}
