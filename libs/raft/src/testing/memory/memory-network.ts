import type { Clock, NodeName } from '@metad/foundation';
import { PendingReplies } from '../../transport/pending-replies.js';
import { TransportCounters } from '../../transport/transport-counters.js';
import type {
  FrameHandler,
  SenderMembershipCheckOptions,
  ReplyHandler,
  Transport,
  TransportStats,
} from '../../transport/transport-port.js';

/**
 * Returns the delay in milliseconds of each delivered copy of a frame. `[]` drops the frame, `[5]`
 * delays it and `[1, 30]` delivers it twice. Different delays reorder frames.
 */
type FrameRoute = (from: NodeName, to: NodeName, bytes: number) => readonly number[];

const atOnce: readonly number[] = [0];

/**
 * An in-memory network for the nodes of one process or simulation. Frames are scheduled on the
 * clock, so virtual time determines their order, and `route` can drop, delay, duplicate and reorder
 * them. As with NATS, a request to a node that is not listening fails with `gone` instead of timing
 * out.
 */
export class MemoryNetwork {
  route: FrameRoute = () => atOnce;
  readonly frameBytesMax: number;
  private readonly listening = new Map<NodeName, MemoryTransport>();

  constructor(
    readonly clock: Clock,
    options: { readonly frameBytesMax?: number } = {},
  ) {
    this.frameBytesMax = options.frameBytesMax ?? 1024 * 1024;
  }

  /**
   * Creates a node's transport. A transport that is created later for the same node name replaces
   * this one, which simulates a restart.
   */
  transport(self: NodeName, membership: SenderMembershipCheckOptions = {}): Transport {
    return new MemoryTransport(this, self, membership);
  }

  attach(transport: MemoryTransport): void {
    this.listening.set(transport.self, transport);
  }

  detach(transport: MemoryTransport): void {
    const { self } = transport;
    if (this.listening.get(self) === transport) this.listening.delete(self);
  }

  find(node: NodeName): MemoryTransport | undefined {
    return this.listening.get(node);
  }

  /**
   * Schedules the delivery of a frame. `route` returns one delay per copy of the frame, and
   * `deliver` is called after each delay. If `route` returns no delays, the frame is dropped.
   */
  carry(from: NodeName, to: NodeName, bytes: number, deliver: () => void): void {
    for (const delayMs of this.route(from, to, bytes)) this.clock.after(delayMs, deliver);
  }
}

class MemoryTransport implements Transport {
  readonly frameBytesMax: number;
  private handler: FrameHandler | null = null;
  private closed = false;
  private readonly counters = new TransportCounters();
  private readonly pending: PendingReplies;

  constructor(
    private readonly memoryNetwork: MemoryNetwork,
    readonly self: NodeName,
    private readonly membership: SenderMembershipCheckOptions,
  ) {
    this.frameBytesMax = memoryNetwork.frameBytesMax;
    this.pending = new PendingReplies(memoryNetwork.clock);
  }

  listen(handler: FrameHandler): Promise<void> {
    this.handler = handler;
    this.memoryNetwork.attach(this);
    return Promise.resolve();
  }

  request(to: NodeName, frame: Uint8Array, timeoutMs: number, onReply: ReplyHandler): void {
    const id = this.pending.add(timeoutMs, to, 0, onReply);
    if (this.closed || frame.length > this.frameBytesMax) {
      const failure = this.closed ? 'closed' : 'refused';
      this.memoryNetwork.clock.after(0, () => this.pending.settle(id, failure, null));
      return;
    }
    this.counters.sent(frame.length);
    const copy = new Uint8Array(frame);
    this.memoryNetwork.carry(this.self, to, copy.length, () => {
      const target = this.memoryNetwork.find(to);
      if (target !== undefined) target.deliver(this, id, copy);
      else this.pending.settle(id, 'gone', null);
    });
  }

  stats(): TransportStats {
    return this.counters.snapshot();
  }

  close(): Promise<void> {
    this.closed = true;
    this.memoryNetwork.detach(this);
    this.pending.failAll('closed');
    return Promise.resolve();
  }

  private accepts({ self, membership }: MemoryTransport): boolean {
    const { isMember } = this.membership;
    const isAccepted = isMember === undefined || isMember(self, membership.disk ?? '');
    if (!isAccepted) this.counters.refuse('sender');
    return isAccepted;
  }

  private deliver(from: MemoryTransport, id: number, frame: Uint8Array): void {
    if (!this.accepts(from)) return;
    this.counters.received(frame.length);
    let answered = false;
    this.handler?.(from.self, frame, (reply) => {
      if (answered || this.closed) return;
      answered = true;
      this.counters.sent(reply.length);
      const copy = new Uint8Array(reply);
      this.memoryNetwork.carry(this.self, from.self, copy.length, () =>
        from.receive(this, id, copy),
      );
    });
  }

  private receive(from: MemoryTransport, id: number, reply: Uint8Array): void {
    if (this.accepts(from) && this.pending.settle(id, null, reply))
      this.counters.received(reply.length);
  }
}
