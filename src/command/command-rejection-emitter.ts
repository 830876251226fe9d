import { Inject, Injectable } from '@nestjs/common';
import type { MetadError } from '@metad/contract';
import type { Logger } from '../common/logger.js';
import { LOGGER } from '../common/tokens.js';

/**
 * A command that this node answered with an error. An error status below 500 means that the command
 * was rejected. A status of 500 or more means that it could not be executed, or may or may not have
 * taken effect.
 */
export interface CommandRejection {
  readonly namespace: string;
  readonly command: string;
  /** The request body, or null if it could not be parsed. */
  readonly body: Readonly<Record<string, unknown>> | null;
  readonly error: MetadError;
  readonly via: 'nats' | 'http';
  readonly provedBy: string | null;
}

/** Notifies listeners, such as the audit log and the dashboard, of rejected commands. */
@Injectable()
export class CommandRejectionEmitter {
  private readonly listeners: ((rejection: CommandRejection) => void)[] = [];

  constructor(@Inject(LOGGER) private readonly logger: Pick<Logger, 'error'>) {}

  onRejected(listener: (rejection: CommandRejection) => void): void {
    this.listeners.push(listener);
  }

  /** Calls every listener. An error in a listener is logged and does not change the reply. */
  report(rejection: CommandRejection): void {
    for (const listener of this.listeners) {
      try {
        listener(rejection);
      } catch (err) {
        const { namespace, command } = rejection;
        this.logger.error({ err, namespace, command }, 'failed to record a rejected command');
      }
    }
  }
}
