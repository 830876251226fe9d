import type { WatchTransport } from './watch-types.js';

/** A node is overdue when it has sent nothing for this many heartbeat intervals. */
const overdueIntervals = 2.5;

/**
 * Detects that the node of one open watch has died or is frozen.
 *
 * Silence alone is no reason to leave a node: this process or the broker may have stalled, or the
 * node may be the only one. The monitor therefore pings all nodes, and reports a failure only if one
 * of them answers while the watch is still silent.
 */
export class HeartbeatMonitor {
  /** Multiplies the silence after which the monitor looks for another node. */
  patience = 1;
  private receivedAt: number;
  private cancelCheck: () => void = () => undefined;
  private isStopped = false;

  /** `onFailure` is called at most once, with the name of a running node if one is known. */
  constructor(
    private readonly transport: Pick<WatchTransport, 'clock' | 'ping'>,
    private readonly heartbeatMs: number,
    private readonly onFailure: (runningNode: string | undefined) => void,
  ) {
    this.receivedAt = transport.clock.monotonic();
    this.scheduleCheck(this.overdueMs);
  }

  get isOverdue(): boolean {
    return this.silenceMs >= this.overdueMs;
  }

  /** Records a message of any type from the node. `at` is a monotonic time. */
  recordMessage(at: number): void {
    this.receivedAt = at;
  }

  stop(): void {
    this.isStopped = true;
    this.cancelCheck();
  }

  private get overdueMs(): number {
    return this.heartbeatMs * overdueIntervals;
  }

  private get silenceMs(): number {
    return this.transport.clock.monotonic() - this.receivedAt;
  }

  private scheduleCheck(delayMs: number): void {
    this.cancelCheck = this.transport.clock.after(Math.ceil(delayMs), () => void this.check());
  }

  private async check(): Promise<void> {
    const leftMs = this.overdueMs * this.patience - this.silenceMs;
    if (leftMs > 0) return this.scheduleCheck(Math.min(leftMs, this.overdueMs));
    const { receivedAt } = this;
    const reply = await this.transport.ping?.();
    if (this.isStopped) return;
    if (reply && this.receivedAt === receivedAt) this.onFailure(reply.node);
    else this.scheduleCheck(this.heartbeatMs);
  }
}
