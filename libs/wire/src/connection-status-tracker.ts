import type { Clock } from '@metad/foundation';
import type { WireConnection, NatsConnectionStatusEvent } from './wire-connection.js';

export interface ConnectionEvents {
  /** Called when the connection drops. Messages in flight are lost. */
  lost(): void;
  /** Called when the connection is restored, possibly to another server. */
  restored(): void;
  /** Called when the broker denies a publish to this subject. */
  refused(subject: string): void;
}

/** Tracks the status of a NATS connection, so that calls can wait while it is down. */
export class ConnectionStatusTracker {
  private up: boolean;
  private stopped = false;
  private reconnectError: unknown;
  private readonly waiters = new Set<() => void>();

  constructor(
    private readonly connection: WireConnection,
    private readonly clock: Clock,
    private readonly events: ConnectionEvents,
  ) {
    this.up = connection.isUp ?? true;
  }

  get connected(): boolean {
    return this.up && !this.closed;
  }

  /**
   * The reason why the latest attempt to connect failed, such as a rejected login. Undefined if the
   * client is connected or the reason is not known.
   */
  get failure(): unknown {
    return this.connection.failure ?? this.reconnectError;
  }

  /** True if the connection is closed for good, so that waiting for it is pointless. */
  get closed(): boolean {
    return this.stopped || this.connection.isClosed();
  }

  /** Processes the connection's status events until the connection is closed. */
  async follow(): Promise<void> {
    for await (const status of this.connection.status()) this.onStatus(status);
    this.up = false;
    this.wake();
  }

  /** Number of calls that are waiting for the connection. */
  get waiting(): number {
    return this.waiters.size;
  }

  /** Marks the connection as closed and wakes all waiting calls. */
  stop(): void {
    this.stopped = true;
    this.wake();
  }

  /**
   * Calls `send` when the connection is up, and resolves with its result. Resolves with null instead
   * when the connection is closed, after `timeoutMs`, or when `signal` aborts. A reconnect calls the
   * waiting functions synchronously and in order, so that no later call overtakes them.
   */
  runWhenConnected<T>(
    send: () => Promise<T>,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<T | null> {
    if (this.connected) return send();
    if (this.closed) return Promise.resolve(null);
    return new Promise((resolve) => {
      const resume = (): void => {
        cancel();
        signal?.removeEventListener('abort', resume);
        this.waiters.delete(resume);
        resolve(this.connected ? send() : null);
      };
      const cancel = this.clock.after(timeoutMs, resume);
      signal?.addEventListener('abort', resume, { once: true });
      this.waiters.add(resume);
    });
  }

  private onStatus(status: NatsConnectionStatusEvent): void {
    if (status.type === 'disconnect') {
      // The NATS client reports another disconnect after each rejected login.
      if (!this.up) return;
      this.up = false;
      this.events.lost();
    } else if (status.type === 'reconnect') {
      this.up = true;
      this.reconnectError = undefined;
      this.events.restored();
      this.wake();
    } else if (status.type === 'error') {
      if (!this.up) this.reconnectError = status.error;
      const subject = refusedPublish(status);
      if (subject !== null) this.events.refused(subject);
    }
  }

  private wake(): void {
    for (const resume of [...this.waiters]) resume();
  }
}

function refusedPublish({ error, permissionContext }: NatsConnectionStatusEvent): string | null {
  const refusal = (permissionContext ?? error) as { operation?: unknown; subject?: unknown } | null;
  if (typeof refusal !== 'object' || refusal === null) return null;
  const { operation, subject } = refusal;
  return operation === 'publish' && typeof subject === 'string' ? subject : null;
}
