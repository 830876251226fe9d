import type { PartitionId } from '@metad/foundation';
import type { Message, MessageOf } from '../../core/index.js';

/** Ticks after an append during which heartbeats for the same partition are skipped. */
const appendCountsForTicks = 4;

/**
 * Skips redundant heartbeats to one peer. A heartbeat that closely follows an append is redundant,
 * because the append also shows that the leader is alive and carries the commit index. Heartbeats
 * that start a new ReadIndex round are always sent. The cost is that the leader detects a lost
 * append a few ticks later.
 */
export class HeartbeatSuppressor {
  private now = 0;
  /**
   * The tick at which each partition last sent an append to the peer. This is an array indexed by
   * partition number, because those numbers are small and consecutive.
   */
  private readonly appends: (number | undefined)[] = [];
  /** The last heartbeat that started a ReadIndex round, for each partition that had one. */
  private readonly readRounds = new Map<PartitionId, MessageOf<'heartbeat'>>();

  tick(): void {
    this.now += 1;
  }

  /** Returns true if the message is a redundant heartbeat. Otherwise records it as sent. */
  covers(partition: PartitionId, message: Message): boolean {
    if (message.kind === 'append') {
      this.appends[partition] = this.now;
      return false;
    }
    return message.kind === 'heartbeat' && this.coversHeartbeat(partition, message);
  }

  private coversHeartbeat(partition: PartitionId, heartbeat: MessageOf<'heartbeat'>): boolean {
    if (heartbeat.readRound > 0) {
      const before = this.readRounds.get(partition);
      if (before?.term !== heartbeat.term || before.readRound !== heartbeat.readRound) {
        this.readRounds.set(partition, heartbeat);
        return false;
      }
    }
    const sentAt = this.appends[partition];
    return sentAt !== undefined && this.now - sentAt < appendCountsForTicks;
  }
}
