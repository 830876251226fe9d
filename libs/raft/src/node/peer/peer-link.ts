import type { NodeName, PartitionId } from '@metad/foundation';
import { ByteWriter, isOlderDurabilityMark, getDurabilityMarkId } from '../../codec/index.js';
import type { Message } from '../../core/index.js';
import type { SendFailure, Transport } from '../../transport/transport-port.js';
import { writeFrameHeader } from '../frame/round-frame.js';
import type { NodeHeartbeat } from '../frame/round-frame.js';
import type { FrameSenderAndReceiver } from '../frame/message-codec.js';
import type { AppendBatch } from '../round/append-batch.js';
import { PeerLiveness } from './peer-liveness.js';
import { PeerProbation } from './peer-probation.js';
import { PartitionsInSentFrame, PeerMessageQueue } from './outbox.js';

/** The settings and callbacks that a peer link needs from its node. */
export interface PeerLinkDependencies {
  readonly self: NodeName;
  readonly framesInFlightMax: number;
  readonly frameBytesTarget: number;
  readonly gatheredBytesMax: number;
  readonly requestTimeoutMs: number;
  readonly silenceTicks: number;
  /** Maximum ticks for which a reply waits for a log write. */
  readonly holdTicksMax: number;
  readonly slowReturnMs: number;
  beat(): NodeHeartbeat;
  onProbation(peer: NodeName, durationMs: number): void;
  onReply(link: PeerLink, frame: Uint8Array): void;
  onLost(link: PeerLink, failure: SendFailure, contents: PartitionsInSentFrame): void;
  onAppendDropped(partition: PartitionId, peer: NodeName): void;
}

/** Ticks between two liveness probes of a peer that is down. */
const downProbeTicks = 8;

interface HeldRequest {
  readonly respond: (reply: Uint8Array) => void;
  /**
   * The log write that must be durable before the reply to the peer is sent. If null, the reply is
   * sent at the end of the current event loop turn.
   */
  batch: AppendBatch | null;
  /**
   * True once it is known which log write, if any, the reply must wait for. This is decided at the
   * end of the event loop turn in which the request arrived.
   */
  placed: boolean;
  readonly arrivedAtTick: number;
}

/**
 * The buffer in which outgoing frames are encoded. All peer links can share one buffer, because the
 * transport takes each frame before the next frame is encoded.
 */
const writer = new ByteWriter(256 * 1024);

/**
 * Exchanges frames with one peer. All Raft messages produced in one iteration of the main loop are
 * batched into one frame. If the sender need not detect the loss of those messages, the frame is
 * sent as the reply to a waiting request from the peer. Otherwise it is sent as a new request.
 *
 * At most `framesInFlightMax` requests may be unanswered. At that limit, messages accumulate in the
 * outbox and the next frame is larger.
 */
export class PeerLink {
  readonly ends: FrameSenderAndReceiver;
  readonly liveness: PeerLiveness;
  readonly probation: PeerProbation;
  /**
   * The header fields that this node sends in every frame to the peer, so that either node can
   * detect a rollback of its own disk. See `DiskRollbackHeaderFields`.
   */
  private readonly witness: { kept: Uint8Array | null; checked: number };
  private readonly outbox: PeerMessageQueue;
  private readonly held: HeldRequest[] = [];
  /**
   * For each request frame that the peer has not answered yet, the partitions whose messages must
   * be sent again if the frame is lost, and the tick at which the frame was sent.
   */
  private readonly outstanding = new Map<PartitionsInSentFrame, number>();
  /** True if a liveness probe has been sent since the last tick. */
  private probed = false;
  private ticksSinceSent = 0;
  private ticks = 0;

  constructor(
    readonly peer: NodeName,
    private readonly host: PeerLinkDependencies,
    private readonly transport: Transport,
    kept: Uint8Array | null,
  ) {
    this.witness = { kept, checked: 0 };
    this.ends = { from: peer, to: host.self };
    this.liveness = new PeerLiveness(host.silenceTicks);
    this.probation = new PeerProbation(host.slowReturnMs, (ms) => host.onProbation(peer, ms));
    this.outbox = new PeerMessageQueue(peer, host.gatheredBytesMax, (partition, name) =>
      host.onAppendDropped(partition, name),
    );
  }

  /**
   * The token that identifies the latest known write to the peer's write-ahead log, or null if the
   * peer has sent none.
   */
  get mark(): Uint8Array | null {
    return this.witness.kept;
  }

  /**
   * Stores a log mark received from the peer. A log mark is a token that identifies the latest
   * write to the peer's write-ahead log. The stored mark is replaced only after the peer confirms
   * that it has checked the stored mark against its log. Replacing the mark sooner could destroy
   * the only evidence that the peer has lost data.
   */
  receiveMark(mark: Uint8Array, checked: number): void {
    const { kept } = this.witness;
    const isAnswered = kept === null || checked === getDurabilityMarkId(kept);
    if (isAnswered && (kept === null || !isOlderDurabilityMark(mark, kept)))
      this.witness.kept = mark;
  }

  /**
   * Records that this node has checked its log against a log mark (a token for an earlier write)
   * that the peer sent back. The first check after startup is reported to the peer immediately,
   * because the peer accepts no newer mark until then.
   */
  answered(mark: Uint8Array): void {
    const isFirst = this.witness.checked === 0;
    this.witness.checked = getDurabilityMarkId(mark);
    if (isFirst) this.request();
  }

  get gatheredBytes(): number {
    return this.outbox.gatheredBytes;
  }

  get droppedMessages(): number {
    return this.outbox.dropped;
  }

  get framesInFlight(): number {
    return this.outstanding.size;
  }

  /** Ticks for which the oldest unanswered request has been waiting. */
  get replyWaitTicks(): number {
    const [sentAtTick = this.ticks] = this.outstanding.values();
    return this.ticks - sentAtTick;
  }

  post(partition: PartitionId, message: Message): void {
    this.outbox.post(partition, message);
  }

  postQuiet(...notice: Parameters<PeerMessageQueue['postQuiet']>): void {
    this.outbox.postQuiet(...notice);
  }

  postAwake(partition: PartitionId): void {
    this.outbox.postAwake(partition);
  }

  postStopped(partition: PartitionId): void {
    this.outbox.postStopped(partition);
  }

  /**
   * Defers the reply to a peer's request until the log writes that the request caused are durable,
   * so that the reply can carry their acknowledgements. If the disk is slow, the reply is sent
   * without them after `holdTicksMax`, because the peer would discard a late reply and its contents.
   */
  hold(respond: (reply: Uint8Array) => void): void {
    this.held.push({ respond, batch: null, placed: false, arrivedAtTick: this.ticks });
  }

  /**
   * Sends the queued messages at the end of an event loop turn. `batch` is the write-ahead log
   * write of this turn, if any. Replies to the requests received in this turn are held until that
   * write is durable.
   */
  endTurn(batch: AppendBatch | null): void {
    for (let at = this.held.length - 1; at >= 0; at -= 1) {
      const held = this.held[at] as HeldRequest;
      if (held.placed) break;
      held.placed = true;
      held.batch = batch;
    }
    this.flush();
  }

  /** Sends queued messages up to the in-flight limit, and replies to the requests that are due. */
  flush(): void {
    while (!this.outbox.isEmpty) {
      const windowFull = this.outstanding.size >= this.host.framesInFlightMax;
      const mayAnswer = this.held.length > 0 && (this.outbox.isAnswersOnly || windowFull);
      if (mayAnswer) this.answer();
      else if (windowFull) return;
      else this.request();
    }
    while (this.isDue(this.held[0])) this.answer();
  }

  /** Sends a liveness probe if the peer has been silent for `probeTicks`. */
  tick(probeTicks: number): void {
    this.outbox.tick();
    this.ticks += 1;
    this.ticksSinceSent += 1;
    this.probed = false;
    const patience = this.liveness.isDown ? downProbeTicks : probeTicks;
    if (this.liveness.ticksSinceHeard < probeTicks || this.ticksSinceSent < patience) return;
    this.probe();
  }

  /**
   * Sends a liveness probe to the peer, at most once per tick. The probe is sent even if the limit
   * on unanswered requests is reached, because requests to a failed peer may have used up that
   * limit.
   */
  probe(): void {
    if (this.probed) return;
    this.probed = true;
    this.request();
  }

  /** Sends this node's status at once, even if the peer has been probed in this tick. */
  announce(): void {
    this.request();
  }

  /**
   * Gives up on all unanswered requests, because the peer's process is gone. Returns the partitions
   * whose messages were in those requests.
   */
  abandonOutstanding(): readonly PartitionsInSentFrame[] {
    const lost = [...this.outstanding.keys()];
    this.outstanding.clear();
    return lost;
  }

  private isDue(held: HeldRequest | undefined): boolean {
    if (held?.placed !== true) return false;
    if (held.batch === null || held.batch.durable) return true;
    return this.ticks - held.arrivedAtTick >= this.host.holdTicksMax;
  }

  private answer(): void {
    const held = this.held.shift();
    if (held === undefined) return;
    held.respond(this.buildFrame(new PartitionsInSentFrame()));
  }

  private request(): void {
    const contents = new PartitionsInSentFrame();
    const frame = this.buildFrame(contents);
    this.outstanding.set(contents, this.ticks);
    this.ticksSinceSent = 0;
    this.transport.request(this.peer, frame, this.host.requestTimeoutMs, (failure, reply) => {
      const expected = this.outstanding.delete(contents);
      if (reply !== null) this.host.onReply(this, reply);
      else if (expected) this.host.onLost(this, failure ?? 'timeout', contents);
    });
  }

  private buildFrame(contents: PartitionsInSentFrame): Uint8Array {
    writer.reset();
    writeFrameHeader(writer, this.host.beat(), this.witness);
    const { frameBytesTarget } = this.host;
    this.outbox.fill(writer, frameBytesTarget, this.transport.frameBytesMax, contents);
    return writer.view();
  }
}
