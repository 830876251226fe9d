import { delay, TransferWindows, type NodeName, type TransferPiece } from '@metad/foundation';
import type { MessageOf } from '../../core/index.js';
import type { StoredSnapshot } from '../../storage/snapshot-port.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import type { Partition } from '../partition/partition.js';
import { decodeSnapshotTransferReply, encodeSnapshotTransferRequest } from './snapshot-frames.js';
import type { SnapshotTransferReply, SnapshotTransferRequest } from './snapshot-frames.js';

/** A transfer fails after this many consecutive attempts that delivered no new chunk. */
const attemptsMax = 5;

/** Called once when a snapshot transfer succeeds or fails. */
type TransferDone = (partition: Partition, peer: NodeName, delivered: boolean) => void;

interface Transfer {
  readonly partition: Partition;
  readonly message: MessageOf<'installSnapshot'>;
}

interface RunningTransfer extends Transfer {
  readonly snapshot: StoredSnapshot;
  /** The highest number of chunks that the peer has reported to have. */
  chunksDelivered: number;
}

/**
 * Sends a partition's latest snapshot to a peer that needs compacted entries. To keep the latency
 * of other traffic low, few transfers run at once, a `TransferWindow` limits the chunks in flight to
 * each peer, and each transfer yields to the event loop between chunks.
 *
 * An interrupted transfer resumes where it stopped. It keeps to the snapshot with which it began,
 * because a slow transfer would never end if every newer snapshot restarted it.
 */
export class SnapshotSender {
  private readonly queue: Transfer[] = [];
  private readonly underWay = new Set<string>();
  private readonly windows: TransferWindows;
  private sending = 0;

  constructor(
    private readonly options: RaftNodeOptions,
    private readonly limits: NodeLimits,
    private readonly onDone: TransferDone,
  ) {
    this.windows = new TransferWindows(options.clock);
  }

  send(partition: Partition, message: MessageOf<'installSnapshot'>): void {
    const key = `${partition.id}>${message.to}`;
    // Ignore the request if this partition's snapshot is already being sent to the peer. The
    // running transfer will report its result to the Raft core.
    if (this.underWay.has(key)) return;
    this.underWay.add(key);
    this.queue.push({ partition, message });
    this.next();
  }

  private next(): void {
    if (this.sending >= this.limits.snapshotSendsMax) return;
    const transfer = this.queue.shift();
    if (transfer === undefined) return;
    const { partition, message } = transfer;
    this.sending += 1;
    void this.deliver(transfer).then((delivered) => {
      this.sending -= 1;
      this.underWay.delete(`${partition.id}>${message.to}`);
      this.onDone(partition, message.to, delivered);
      this.next();
    });
  }

  /** Sends a snapshot with retries. Resolves true if it was delivered, and never rejects. */
  private async deliver({ partition, message }: Transfer): Promise<boolean> {
    const { snapshots, clock } = this.options;
    const snapshot = snapshots.latest(partition.id);
    if (snapshot === null) return false;
    const { index } = snapshot.meta;
    const transfer = { partition, message, snapshot, chunksDelivered: 0 };
    for (let failures = 0; failures < attemptsMax;) {
      if (partition.role !== 'leader' || partition.term !== message.term) return false;
      if (!snapshots.indexes(partition.id).includes(index)) return false;
      (partition.sentSnapshots ??= new Map()).set(message.to, index);
      const { chunksDelivered } = transfer;
      // An attempt throws if a chunk cannot be read, or if a reply is missing or malformed.
      if (await this.attempt(transfer).catch(() => false)) return true;
      failures = transfer.chunksDelivered > chunksDelivered ? 0 : failures + 1;
      await delay(clock, this.limits.heartbeatMs * failures);
    }
    return false;
  }

  private async attempt(transfer: RunningTransfer): Promise<boolean> {
    const { snapshot } = transfer;
    const partition = transfer.partition.id;
    const { to, term } = transfer.message;
    const offered = await this.ask(to, { op: 'offer', partition, snapshot });
    if (offered.status !== 'next') return false;
    const chunks = this.readChunks(transfer, offered.next);
    let chunk = offered.next;
    const replies = this.windows.of(to).pipeline(chunks, offered.chunksInFlightMax);
    for await (const reply of replies) {
      if (reply.status !== 'next' || reply.next <= chunk) return false;
      chunk += 1;
      transfer.chunksDelivered = Math.max(transfer.chunksDelivered, chunk);
    }
    const end = await this.ask(to, { op: 'finish', partition, checksum: snapshot.checksum, term });
    return end.status === 'next' && end.next >= snapshot.chunks;
  }

  private async *readChunks(
    { partition: { id: partition }, message: { to }, snapshot }: RunningTransfer,
    first: number,
  ): AsyncGenerator<TransferPiece<SnapshotTransferReply>> {
    const { meta, checksum, chunks } = snapshot;
    for (let chunk = first; chunk < chunks; chunk += 1) {
      const bytes = await this.options.snapshots.readChunk(partition, meta.index, chunk);
      if (bytes === null) throw new Error('the snapshot has been removed');
      const send = () => this.ask(to, { op: 'chunk', partition, checksum, chunk, bytes });
      yield { bytes: bytes.length, send };
      await new Promise<void>((resolve) => this.options.turns.next(resolve));
    }
  }

  /** Sends one request of a transfer. Rejects if the reply is missing or malformed. */
  private async ask(
    to: NodeName,
    request: SnapshotTransferRequest,
  ): Promise<SnapshotTransferReply> {
    const { transport } = this.options;
    const timeoutMs = 5 * this.limits.electionMs; // Allow time for the receiver's fsync.
    const reply = await new Promise<Uint8Array | null>((resolve) => {
      transport.request(to, encodeSnapshotTransferRequest(request), timeoutMs, (_failure, answer) =>
        resolve(answer),
      );
    });
    if (reply === null) throw new Error(`${to} did not answer`);
    return decodeSnapshotTransferReply(reply);
  }
}
