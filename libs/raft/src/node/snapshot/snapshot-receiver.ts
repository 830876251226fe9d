import { SerialQueue, type NodeName, type PartitionId } from '@metad/foundation';
import type { MessageOf } from '../../core/index.js';
import type {
  IncomingSnapshot,
  SnapshotStore,
  StoredSnapshot,
} from '../../storage/snapshot-port.js';
import { decodeSnapshotTransferRequest, encodeSnapshotTransferReply } from './snapshot-frames.js';
import type { SnapshotTransferReply, SnapshotTransferRequest } from './snapshot-frames.js';

/** Maximum snapshots received concurrently. Further offers are rejected and retried later. */
const receiptsMax = 4;
/**
 * Threshold for abandoning a stalled incoming snapshot transfer. A node receives only a few
 * snapshots at once, and turns further offers away. A transfer is abandoned if more than this many
 * such offers arrive while the transfer receives no chunk.
 */
const passedOverMax = 16;
/**
 * Maximum number of unanswered requests per partition. Further ones are refused. The sender also
 * limits their total size.
 */
const requestsMax = 64;

interface OpenReceipt {
  readonly snapshot: StoredSnapshot;
  readonly receipt: IncomingSnapshot;
  next: number;
  /**
   * Measures how long this transfer has been stalled. It counts the snapshot offers that found the
   * node at its limit of concurrent transfers, and is reset when this transfer receives a chunk.
   */
  passedOver: number;
}

interface ReceiverHost {
  readonly self: NodeName;
  /**
   * Returns true if this node should accept a snapshot that a leader offers. The node must have a
   * replica of the partition that can install the snapshot now.
   */
  wants(partition: PartitionId, snapshot: StoredSnapshot): boolean;
  /**
   * Called when a snapshot is complete and durable. The Raft core decides whether to install it.
   */
  onReceived(partition: PartitionId, message: MessageOf<'installSnapshot'>): void;
}

const REFUSED: SnapshotTransferReply = { status: 'refused', next: 0 };

/** Receives snapshots from leaders, and handles the requests of each partition in order. */
export class SnapshotReceiver {
  private readonly open = new Map<PartitionId, OpenReceipt>();
  /** The queues of the partitions that have unanswered requests. */
  private readonly busy = new Map<PartitionId, SerialQueue>();

  constructor(
    private readonly store: SnapshotStore,
    private readonly host: ReceiverHost,
  ) {}

  onFrame(from: NodeName, frame: Uint8Array, respond: (reply: Uint8Array) => void): void {
    // The transport may reuse the frame's buffer while the request waits.
    const request = decodeSnapshotTransferRequest(new Uint8Array(frame));
    const { partition } = request;
    const queue = this.busy.get(partition) ?? new SerialQueue();
    if (queue.length >= requestsMax) {
      respond(encodeSnapshotTransferReply(REFUSED));
      return;
    }
    this.busy.set(partition, queue);
    void queue.run(async () => {
      const answer = await this.handle(from, request).catch(() => this.giveUp(partition));
      if (queue.length === 1) this.busy.delete(partition);
      respond(encodeSnapshotTransferReply(answer));
    });
  }

  /** Discards the incoming transfer of a partition for which the host accepts no more snapshots. */
  async abandon(partition: PartitionId): Promise<void> {
    while (this.busy.has(partition)) await this.busy.get(partition)?.settled();
    await this.giveUp(partition);
  }

  private handle(from: NodeName, request: SnapshotTransferRequest): Promise<SnapshotTransferReply> {
    switch (request.op) {
      case 'offer':
        return this.onOffer(request.partition, request.snapshot);
      case 'chunk':
        return this.onChunk(request);
      case 'finish':
        return this.onFinish(from, request);
    }
  }

  private async onOffer(
    partition: PartitionId,
    snapshot: StoredSnapshot,
  ): Promise<SnapshotTransferReply> {
    if (!this.host.wants(partition, snapshot)) return REFUSED;
    const before = this.open.get(partition);
    if (before?.snapshot.checksum === snapshot.checksum) return nextOf(before);
    if (before !== undefined) await this.giveUp(partition);
    if (this.open.size >= receiptsMax) await this.makeRoom();
    if (this.open.size >= receiptsMax) return REFUSED;
    const receipt = await this.store.receive(partition, snapshot);
    const opened = { snapshot, receipt, next: receipt.held, passedOver: 0 };
    this.open.set(partition, opened);
    return nextOf(opened);
  }

  private async onChunk(
    request: Extract<SnapshotTransferRequest, { op: 'chunk' }>,
  ): Promise<SnapshotTransferReply> {
    const opened = this.open.get(request.partition);
    if (opened?.snapshot.checksum !== request.checksum) return REFUSED;
    if (request.chunk !== opened.next) return nextOf(opened);
    await opened.receipt.put(request.chunk, request.bytes);
    opened.next += 1;
    opened.passedOver = 0;
    return nextOf(opened);
  }

  private async onFinish(
    from: NodeName,
    request: Extract<SnapshotTransferRequest, { op: 'finish' }>,
  ): Promise<SnapshotTransferReply> {
    const { partition, term } = request;
    const opened = this.open.get(partition);
    if (opened?.snapshot.checksum !== request.checksum) return REFUSED;
    if (opened.next < opened.snapshot.chunks) return nextOf(opened);
    if (!this.host.wants(partition, opened.snapshot)) return this.giveUp(partition);
    const { meta: snapshot } = await opened.receipt.finish();
    this.open.delete(partition);
    const to = this.host.self;
    this.host.onReceived(partition, { kind: 'installSnapshot', from, to, term, snapshot });
    return nextOf(opened);
  }

  /**
   * Abandons incoming transfers that have stalled or are no longer needed. The sender may have lost
   * leadership, or the replica may have caught up from the log.
   */
  private async makeRoom(): Promise<void> {
    for (const [partition, opened] of [...this.open]) {
      opened.passedOver += 1;
      if (this.busy.has(partition)) continue;
      const isNeeded = this.host.wants(partition, opened.snapshot);
      if (!isNeeded || opened.passedOver > passedOverMax) await this.giveUp(partition);
    }
  }

  /** Discards a partition's incoming transfer, so that the next offer starts from the beginning. */
  private async giveUp(partition: PartitionId): Promise<SnapshotTransferReply> {
    const opened = this.open.get(partition);
    this.open.delete(partition);
    await opened?.receipt.abandon().catch(() => undefined);
    return REFUSED;
  }
}

const nextOf = (opened: OpenReceipt): SnapshotTransferReply => ({
  status: 'next',
  next: opened.next,
  chunksInFlightMax: requestsMax,
});
