import type { NodeName, PartitionId } from '@metad/foundation';
import { ByteReader, DecodeError } from '../../codec/index.js';
import type { Message } from '../../core/index.js';
import type { SendFailure, Transport } from '../../transport/transport-port.js';
import { FRAME_KIND, readBeat, readItems } from '../frame/round-frame.js';
import type { Beat, QuietNotice } from '../frame/round-frame.js';
import { tickTimes, type NodeLimits, type RaftNodeOptions } from '../node-options.js';
import type { Partition } from '../partition/partition.js';
import type { AppendBatch } from '../round/append-batch.js';
import type { LivenessChange } from './liveness.js';
import type { FrameContents } from './outbox.js';
import { PeerLink } from './peer-link.js';
import type { LinkHost } from './peer-link.js';

/** What arrives from peers, handed to the rest of the node. */
interface PeerEvents {
  beat(): Beat;
  onMessage(partition: PartitionId, message: Message): void;
  onQuiet(from: NodeName, notice: QuietNotice): void;
  onAwake(partition: PartitionId): void;
  /** The replica of `from` has stopped for good, though its node lives. */
  onStopped(from: NodeName, partition: PartitionId): void;
  onUnreachable(partition: PartitionId, peer: NodeName): void;
  /** A quiet notice may not have arrived. */
  onQuietLost(partition: PartitionId): void;
  onPeerChange(peer: NodeName, change: LivenessChange): void;
  /**
   * A mark of this node's own log, from a peer's memory. Called before what else is in a frame.
   * False while its log has lost what the mark names, and that is not made good yet.
   */
  isAnswered(from: NodeName, mark: Uint8Array): boolean;
  /** A request that is not part of a round: a snapshot's, or a question of a damaged replica. */
  onSideFrame(from: NodeName, frame: Uint8Array, respond: (reply: Uint8Array) => void): void;
  onMalformed(from: NodeName, error: DecodeError): void;
  /** How far a peer's log had come in an earlier life of this node. */
  keptMark(peer: NodeName): Uint8Array | null;
  /** Input has arrived, or messages have lingered long enough: a turn is due. */
  onInput(): void;
}

/**
 * All links of this node, made when they are first needed. Frames are decoded and stepped as they
 * arrive; what they lead to leaves at the end of the turn.
 */
export class Peers {
  private readonly links = new Map<NodeName, PeerLink>();
  private readonly host: LinkHost;
  private readonly reader = new ByteReader(new Uint8Array(0));
  readonly self: NodeName;
  private readonly transport: Transport;

  constructor(
    { self, transport, clock }: RaftNodeOptions,
    limits: NodeLimits,
    private readonly events: PeerEvents,
  ) {
    this.self = self;
    this.transport = transport;
    this.host = {
      self,
      clock,
      framesInFlightMax: limits.framesInFlightMax,
      frameBytesTarget: Math.min(limits.frameBytesTarget, transport.frameBytesMax >> 1),
      gatheredBytesMax: limits.gatheredBytesMax,
      lingerMs: limits.lingerMs,
      requestTimeoutMs: limits.electionMs,
      silenceTicks: Math.ceil(tickTimes(limits).electionTicks * 1.5),
      beatTicks: 2,
      onDue: () => events.onInput(),
      beat: () => events.beat(),
      onReply: (link, frame) => this.onReply(link, frame),
      onLost: (link, failure, contents) => this.onLost(link, failure, contents),
      onAppendDropped: (partition, peer) => events.onUnreachable(partition, peer),
    };
  }

  /** Greets the members: each is to know of this start, even if it is gone a moment later. */
  async listen(members: readonly NodeName[]): Promise<void> {
    await this.transport.listen((from, frame, respond) => this.onRequest(from, frame, respond));
    this.meet(members);
    for (const link of this.links.values()) link.probe();
  }

  all(): IterableIterator<PeerLink> {
    return this.links.values();
  }

  of(peer: NodeName): PeerLink {
    let link = this.links.get(peer);
    if (link === undefined) {
      link = new PeerLink(peer, this.host, this.transport, this.events.keptMark(peer));
      this.links.set(peer, link);
    }
    return link;
  }

  /**
   * From now on these are asked for signs of life, also where no partition gives a reason: each
   * node is to know how far the log of every other has come.
   */
  meet(members: readonly NodeName[]): void {
    for (const member of members) if (member !== this.self) this.of(member);
  }

  isDown(peer: NodeName): boolean {
    return this.links.get(peer)?.liveness.isDown ?? false;
  }

  /** It answers: what was never heard of does not. */
  isAlive(peer: NodeName): boolean {
    return this.links.get(peer)?.liveness.state === 'alive';
  }

  /** Everybody who is alive lets one node lead everything. */
  get mayGather(): boolean {
    if (!this.events.beat().gathers) return false;
    for (const { liveness } of this.links.values()) {
      if (liveness.state === 'alive' && liveness.beat?.gathers === false) return false;
    }
    return true;
  }

  /** Alive as far as anybody knows, and not leaving. */
  mayLead(peer: NodeName): boolean {
    const liveness = this.links.get(peer)?.liveness;
    return liveness?.isDown !== true && liveness?.beat?.draining !== true;
  }

  /** Does not answer just now, and nothing says that it is gone or leaving. */
  mayReturn(peer: NodeName): boolean {
    const liveness = this.links.get(peer)?.liveness;
    return liveness?.state === 'silent' && liveness.beat?.draining !== true;
  }

  /** How far the others' logs have come, as far as this node has heard. */
  marks(): ReadonlyMap<NodeName, Uint8Array> {
    const marks = new Map<NodeName, Uint8Array>();
    for (const { peer, mark } of this.links.values()) if (mark !== null) marks.set(peer, mark);
    return marks;
  }

  /** No commit waits for a commit notice, or for an append to a follower behind the quorum. */
  post({ id, replica, machine }: Partition, message: Message): void {
    const { kind, to } = message;
    const isSpare = kind === 'commit' || (kind === 'append' && replica.commitsWithout(to));
    this.of(to).post(id, message, isSpare && machine.isUrgent !== true);
  }

  endTurn(batch: AppendBatch | null): void {
    for (const link of this.links.values()) link.endTurn(batch);
  }

  flush(): void {
    for (const link of this.links.values()) link.flush();
  }

  tick(): void {
    for (const link of this.links.values()) {
      this.changed(link.peer, link.liveness.tick());
      link.tick();
    }
  }

  private onRequest(from: NodeName, frame: Uint8Array, respond: (reply: Uint8Array) => void): void {
    if (frame[0] !== FRAME_KIND.round) {
      this.events.onSideFrame(from, frame, respond);
      return;
    }
    const link = this.of(from);
    this.read(link, frame);
    link.hold(respond);
    this.events.onInput();
  }

  private onReply(link: PeerLink, frame: Uint8Array): void {
    this.read(link, frame);
    this.events.onInput();
  }

  private read(link: PeerLink, frame: Uint8Array): void {
    const { reader, events } = this;
    try {
      reader.reset(frame);
      const { beat, witness } = readBeat(reader);
      const { kept, checked } = witness;
      if (kept !== null && events.isAnswered(link.peer, kept)) link.answered(kept);
      link.hear(beat.mark, checked);
      this.changed(link.peer, link.liveness.heard(beat));
      readItems(reader, link.ends, events);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      events.onMalformed(link.peer, error);
    }
  }

  private onLost(link: PeerLink, failure: SendFailure, contents: FrameContents): void {
    if (failure === 'closed') return;
    this.forgo(contents, link.peer);
    if (failure === 'gone') {
      for (const lost of link.abandonOutstanding()) this.forgo(lost, link.peer);
      this.changed(link.peer, link.liveness.gone());
    }
    this.events.onInput();
  }

  /** What a frame carried has not arrived, as far as anybody can tell. */
  private forgo(contents: FrameContents, peer: NodeName): void {
    for (const partition of contents.appends) this.events.onUnreachable(partition, peer);
    for (const partition of contents.quieted) this.events.onQuietLost(partition);
    for (const partition of contents.stopped) this.of(peer).postStopped(partition);
  }

  private changed(peer: NodeName, change: LivenessChange): void {
    if (change !== 'none') this.events.onPeerChange(peer, change);
  }
}
