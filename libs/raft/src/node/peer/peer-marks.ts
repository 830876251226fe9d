import type { NodeWriteAheadLog } from '../../storage/log-port.js';
import type { HeartbeatBuilder } from '../leadership/heartbeat-builder.js';
import type { PeerLinks } from './peer-links.js';

/**
 * Stores each peer's log mark, a token that identifies the latest write to that peer's write-ahead
 * log. A node whose disk was rolled back cannot tell by itself that it has lost votes and entries.
 * It finds out when a peer sends back a mark for a write that its log does not contain. The marks
 * are persisted periodically so that they survive a restart.
 */
export class PeerMarks {
  private ticks = 0;
  private kept = '';

  constructor(
    private readonly log: NodeWriteAheadLog,
    private readonly peers: PeerLinks,
    private readonly heartbeatBuilder: HeartbeatBuilder,
    private readonly keepTicks: number,
  ) {}

  tick(): void {
    this.heartbeatBuilder.setMark(this.log.mark());
    this.ticks += 1;
    if (this.ticks % this.keepTicks === 0) void this.keep();
  }

  /**
   * Persists the latest known write position (log mark) of each peer's write-ahead log. If the
   * write fails, the error is ignored and the next periodic call tries again.
   */
  async keep(): Promise<void> {
    // If a peer has sent nothing since this node started, keep the write position that was stored
    // for that peer earlier.
    const marks = new Map([...this.log.keptMarks(), ...this.peers.marks()]);
    const now = [...marks.values()].map((mark) => Buffer.from(mark).toString('latin1')).join();
    if (now === this.kept) return;
    await this.log.keepMarks(marks).then(
      () => {
        this.kept = now;
      },
      () => undefined,
    );
  }
}
