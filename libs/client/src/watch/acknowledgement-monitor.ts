import type { WatchTransport } from './watch-types.js';

/**
 * Tracks whether the broker denies the acknowledgements of a watch. Without them, the node stops
 * sending changes once its flow-control window is full, while its heartbeats continue.
 *
 * The broker does not confirm a publish. It handles a connection's messages in order, however, so an
 * acknowledgement has passed if the reply to a later ping arrives and no denial came before it.
 */
export class AcknowledgementMonitor {
  isDenied = false;
  private denials = 0;
  private isChecking = false;

  constructor(private readonly transport: Pick<WatchTransport, 'ping'>) {}

  recordDenial(): void {
    this.isDenied = true;
    this.denials += 1;
  }

  /** Call this method after an acknowledgement has been published. */
  recordSent(): void {
    if (this.isDenied && !this.isChecking) void this.check();
  }

  private async check(): Promise<void> {
    const { denials, transport } = this;
    this.isChecking = true;
    const reply = await transport.ping?.();
    // A denial arrives as a status event, which a reply that was read after it can overtake.
    await new Promise(setImmediate);
    this.isChecking = false;
    if (reply && this.denials === denials) this.isDenied = false;
  }
}
