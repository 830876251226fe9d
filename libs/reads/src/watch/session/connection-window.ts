/**
 * A node pauses the watches of one client connection while this many of their bytes may still be in
 * the broker. nats-server stalls every publisher to a connection for which it holds 32 MiB, and each
 * node of a cluster can have a window for the same connection.
 */
export const connectionBytesMax = 2 * 1024 * 1024;
/** This many probes are sent at once. Without an acknowledgement, the others wait for the next sweep. */
const promptProbesMax = 16;

export interface ConnectionWaiter {
  /** The value of `sentBytes` when the waiter was last given an event. */
  readonly servedAt: number;
  resume(): void;
}

/**
 * Flow control for all watches of one client connection.
 *
 * A connection delivers the messages of a node in order. The acknowledgement of a message therefore
 * proves that all earlier messages have left the broker, also those of other watches. A watch that its
 * consumer does not read thus takes no room from the others.
 *
 * The window closes when it is full, and opens when half of it is free. Otherwise every acknowledgement
 * would wake all waiters, although only one of them could send.
 */
export class ConnectionWindow {
  private sent = 0;
  private received = 0;
  /** The bytes of the unfinished batches, which will be sent whether or not the window is open. */
  private reserved = 0;
  private isClosed = false;
  private promptProbes = 0;
  private readonly waiters = new Set<ConnectionWaiter>();

  get isOpen(): boolean {
    return !this.isClosed;
  }

  get sentBytes(): number {
    return this.sent;
  }

  /** Many watches can fill this window before any of them would request an acknowledgement for itself. */
  get needsAcknowledgement(): boolean {
    return this.usedBytes >= connectionBytesMax / 4;
  }

  private get usedBytes(): number {
    return this.sent + this.reserved - this.received;
  }

  /** Counts bytes that will be sent soon. A negative number cancels an earlier call. */
  reserve(bytes: number): void {
    this.reserved += bytes;
    this.isClosed ||= this.usedBytes >= connectionBytesMax;
  }

  recordSent(bytes: number): void {
    this.sent += bytes;
    this.isClosed ||= this.usedBytes >= connectionBytesMax;
  }

  /** Records that the first `sentBytes` bytes have left the broker. */
  recordReceived(sentBytes: number): void {
    if (sentBytes <= this.received) return;
    this.received = sentBytes;
    this.promptProbes = 0;
    if (!this.isClosed || this.usedBytes > connectionBytesMax / 2) return;
    this.isClosed = false;
    // The room may not suffice for all waiters, so those that have gone longest without an event are first.
    const waiters = [...this.waiters].sort((a, b) => a.servedAt - b.servedAt);
    this.waiters.clear();
    for (const waiter of waiters) waiter.resume();
  }

  /** Resumes the waiter when the window opens. */
  addWaiter(waiter: ConnectionWaiter): void {
    this.waiters.add(waiter);
  }

  removeWaiter(waiter: ConnectionWaiter): void {
    this.waiters.delete(waiter);
  }

  /** Returns true if a waiter may send a probe now, and counts that probe. */
  takePromptProbe(): boolean {
    return (this.promptProbes += 1) <= promptProbesMax;
  }
}
