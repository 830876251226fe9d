import type { NodeLog } from '../../storage/log-port.js';
import type { LocalHeartbeat } from '../leadership/local-heartbeat.js';
import type { Peers } from './peers.js';

/**
 * Stores marks of how far each peer's log has been written. A node whose disk was rolled back
 * cannot know that it lost votes and entries, but it finds out from the first frame of a peer that
 * has a later mark. The marks are persisted periodically so that they survive a restart.
 */
export class PeerLogMarks {
  private ticks = 0;
  private kept = '';

  constructor(
    private readonly log: NodeLog,
    private readonly peers: Peers,
    private readonly beat: LocalHeartbeat,
    private readonly keepTicks: number,
  ) {}

  tick(): void {
    this.beat.setMark(this.log.mark());
    this.ticks += 1;
    if (this.ticks % this.keepTicks === 0) void this.keep();
  }

  /** Persists the peers' log marks. A failed write is ignored and retried at the next interval. */
  async keep(): Promise<void> {
    // Keep the stored mark of any peer that has not been heard from since startup.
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
