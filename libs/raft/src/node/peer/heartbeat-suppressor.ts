import type { PartitionId } from '@metad/foundation';
import type { Message, MessageOf } from '../../core/index.js';

/** Ticks after an append during which heartbeats for the same partition are skipped. */
const appendCountsForTicks = 4;

/**
 * Suppresses redundant heartbeats to one peer. An append already shows that the leader is alive and
 * carries the commit index, so heartbeats that closely follow it are skipped unless they confirm a
 * new ReadIndex round. If the append or its response is lost, detecting that is delayed by a few
 * ticks.
 */
export class HeartbeatSuppressor {
  private now = 0;
  /**
   * Tick of the last append, indexed by partition number. Partition numbers are small and dense.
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
