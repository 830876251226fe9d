import type { NodeName, PartitionId } from '@metad/foundation';
import type { ByteWriter } from '../../codec/index.js';
import { entryBytes, type Message } from '../../core/index.js';
import {
  writeRaftMessageToFrame,
  writeQuiesceNotice,
  writeReplicaStoppedNotice,
  writeWakePartitionNotice,
  type QuiesceNotice,
} from '../frame/round-frame.js';
import { HeartbeatSuppressor } from './heartbeat-suppressor.js';

/** Called when an append is dropped, so that the Raft core probes the peer again. */
type AppendDropped = (partition: PartitionId, peer: NodeName) => void;

/** The fixed size counted for each message, in addition to its entries. */
const messageBytes = 48;

/**
 * The messages queued for one peer. Only the latest heartbeat and heartbeat response of each
 * partition are kept, so they cannot pile up for a stalled peer. Other messages stay in order.
 * Beyond `bytesMax` new messages are dropped, which Raft tolerates. A dropped append is reported,
 * so that the leader probes again instead of waiting for a response.
 */
export class PeerMessageQueue {
  private readonly heartbeats = new Map<PartitionId, Message>();
  private readonly heartbeatResponses = new Map<PartitionId, Message>();
  private readonly quiets = new Map<PartitionId, QuiesceNotice>();
  private readonly awakes = new Set<PartitionId>();
  private readonly stopped = new Set<PartitionId>();
  private readonly lately = new HeartbeatSuppressor();
  private partitions: PartitionId[] = [];
  private messages: Message[] = [];
  /** Index of the first element of `messages` that has not been written to a frame. */
  private head = 0;
  private bytes = 0;
  /**
   * Number of queued messages, such as appends, whose loss the sender must detect. They must be
   * sent in a request frame, because a lost request causes a timeout, whereas a lost reply goes
   * unnoticed.
   */
  private requests = 0;
  dropped = 0;

  constructor(
    private readonly peer: NodeName,
    private readonly bytesMax: number,
    private readonly onAppendDropped: AppendDropped,
  ) {}

  get isEmpty(): boolean {
    return this.head === this.messages.length && this.vectorSize === 0;
  }

  /**
   * True if the outbox holds no message that needs a request frame of its own, so that everything
   * can be sent in the reply to a request from the peer.
   */
  get isAnswersOnly(): boolean {
    const isTold = this.quiets.size === 0 && this.stopped.size === 0;
    return this.requests === 0 && this.heartbeats.size === 0 && isTold;
  }

  get gatheredBytes(): number {
    return this.bytes;
  }

  post(partition: PartitionId, message: Message): void {
    const { kind } = message;
    if (this.lately.covers(partition, message)) return;
    if (kind === 'heartbeat') {
      this.heartbeats.set(partition, message);
    } else if (kind === 'heartbeatResponse') {
      this.heartbeatResponses.set(partition, message);
    } else {
      this.queue(partition, message);
    }
  }

  /** Advances the timer that suppresses redundant heartbeats. */
  tick(): void {
    this.lately.tick();
  }

  postQuiet(notice: QuiesceNotice): void {
    this.quiets.set(notice.partition, notice);
  }

  postAwake(partition: PartitionId): void {
    this.awakes.add(partition);
  }

  /** Queues a notice that this node's replica of the partition has stopped. */
  postStopped(partition: PartitionId): void {
    this.stopped.add(partition);
  }

  /**
   * Encodes queued messages into `writer` until the frame has at least `target` bytes or the queue
   * is empty. A message that does not fit into a frame of `max` bytes even by itself is dropped.
   * The Raft core's limit on the size of an append normally prevents this. The partitions of the
   * encoded appends and status notices are recorded in `sent`, so that those can be sent again if
   * the frame is lost.
   */
  fill(writer: ByteWriter, target: number, max: number, sent: PartitionsInSentFrame): void {
    const start = writer.length;
    this.fillVector(this.heartbeats, writer, target);
    this.fillVector(this.heartbeatResponses, writer, target);
    this.fillNotices(writer, target, sent);
    while (this.head < this.messages.length && writer.length < target) {
      const before = writer.length;
      const partition = this.partitions[this.head] as PartitionId;
      const message = this.messages[this.head] as Message;
      writeRaftMessageToFrame(writer, partition, message);
      const tooLarge = writer.length > max;
      if (tooLarge) writer.length = before;
      // Leave an oversized message for the next frame, where it may fit as the only message.
      if (tooLarge && before > start) break;
      this.take(message);
      if (tooLarge) this.drop(partition, message);
      else sent.note(partition, message);
    }
    if (this.head === this.messages.length) this.forgetTaken();
  }

  private get vectorSize(): number {
    return (
      this.heartbeats.size +
      this.heartbeatResponses.size +
      this.quiets.size +
      this.awakes.size +
      this.stopped.size
    );
  }

  /** Queues a message in order, or drops it if the outbox is full. */
  private queue(partition: PartitionId, message: Message): void {
    const bytes = sizeOf(message);
    if (this.bytes + bytes > this.bytesMax) {
      this.drop(partition, message);
      return;
    }
    this.bytes += bytes;
    if (!isAnswer(message)) this.requests += 1;
    this.partitions.push(partition);
    this.messages.push(message);
  }

  private drop(partition: PartitionId, message: Message): void {
    this.dropped += 1;
    if (message.kind === 'append') this.onAppendDropped(partition, this.peer);
  }

  private take(message: Message): void {
    this.head += 1;
    this.bytes -= sizeOf(message);
    if (!isAnswer(message)) this.requests -= 1;
  }

  private forgetTaken(): void {
    this.partitions = [];
    this.messages = [];
    this.head = 0;
  }

  private fillVector(vector: Map<PartitionId, Message>, writer: ByteWriter, target: number): void {
    for (const [partition, message] of vector) {
      if (writer.length >= target) return;
      writeRaftMessageToFrame(writer, partition, message);
      vector.delete(partition);
    }
  }

  private fillNotices(writer: ByteWriter, target: number, sent: PartitionsInSentFrame): void {
    for (const [partition, notice] of this.quiets) {
      if (writer.length >= target) return;
      writeQuiesceNotice(writer, notice);
      sent.quieted.push(partition);
      this.quiets.delete(partition);
    }
    for (const partition of this.awakes) {
      if (writer.length >= target) return;
      writeWakePartitionNotice(writer, partition);
      this.awakes.delete(partition);
    }
    for (const partition of this.stopped) {
      if (writer.length >= target) return;
      writeReplicaStoppedNotice(writer, partition);
      sent.stopped.push(partition);
      this.stopped.delete(partition);
    }
  }
}

/**
 * Records which partitions had messages in one frame that was sent to a peer, so that the messages
 * can be sent again if the frame is lost. It tracks appends, and notices that a partition's replica
 * has become idle or has stopped.
 */
export class PartitionsInSentFrame {
  readonly appends: PartitionId[] = [];
  readonly quieted: PartitionId[] = [];
  readonly stopped: PartitionId[] = [];

  note(partition: PartitionId, message: Message): void {
    if (message.kind === 'append') this.appends.push(partition);
  }
}

function sizeOf(message: Message): number {
  if (message.kind !== 'append') return messageBytes;
  let bytes = messageBytes;
  for (const entry of message.entries) bytes += entryBytes(entry);
  return bytes;
}

/** Returns true for responses and commit notices, whose loss the sender need not detect. */
const isAnswer = ({ kind }: Message): boolean =>
  kind === 'appendResponse' ||
  kind === 'commit' ||
  kind === 'voteResponse' ||
  kind === 'preVoteResponse' ||
  kind === 'readIndexResponse';
