import { Inject, Injectable } from '@nestjs/common';
import { Rounds, type Clock, type NodeName } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import type { Logger } from '../../common/logger.js';
import { NodeFacts } from '../../common/node-facts.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { PeerAdmin } from '../membership/peer-admin.js';
import { RAFT_NODE } from '../opened-raft.js';
import { PartitionDirectory } from '../partition-directory.js';
import { offsetFromMedian } from './clock-offset.js';

const roundMs = 5_000;
const askMs = 1_000;
const drainMs = 5_000;
/** A clock that is further from the median of all is off. */
const clockOffsetMsMax = 5_000;

/** Answer of `node.clock`. */
interface ToldTime {
  /** The node's wall clock, in milliseconds since 1970. */
  readonly now: number;
}

/**
 * Compares the wall clocks of the nodes. Leases do not depend on them, but what people read and
 * what deadlines are compared with does: a node whose clock is off leads nothing.
 */
@Injectable()
export class ClockWatch {
  /** From the median of all, as last measured; null while fewer than three clocks are known. */
  offsetMs: number | null = null;
  private hasRetired = false;
  private isStopped = false;
  private readonly rounds: Rounds;

  constructor(
    @Inject(RAFT_NODE)
    private readonly raft: Pick<RaftNode, 'self' | 'drain' | 'undrain' | 'stats'>,
    @Inject(PartitionDirectory)
    private readonly directory: Pick<PartitionDirectory, 'known' | 'members'>,
    @Inject(PeerAdmin) private readonly peers: Pick<PeerAdmin, 'askOrNull'>,
    @Inject(NodeFacts) private readonly facts: Pick<NodeFacts, 'state'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.rounds = new Rounds(
      clock,
      roundMs,
      () => this.round(),
      (error) => logger.error({ err: error }, 'clocks could not be compared'),
    );
  }

  get isOff(): boolean {
    return this.offsetMs !== null && Math.abs(this.offsetMs) > clockOffsetMsMax;
  }

  start(): void {
    this.rounds.start(0);
  }

  stop(): void {
    this.isStopped = true;
    void this.rounds.stop();
  }

  /** Measures once, and gives leadership away or takes it again. */
  async round(): Promise<void> {
    const told = await Promise.all(this.otherMembers().map((node) => this.offsetOf(node)));
    const wasOff = this.isOff;
    this.offsetMs = offsetFromMedian(told.filter((offset) => offset !== null));
    const { isOff, offsetMs } = this;
    if (isOff && !wasOff) {
      const say = 'the clock of this node is off the median of all: it gives its leadership away';
      this.logger.error({ offsetMs }, say);
    }
    if (wasOff && !isOff) this.logger.info({ offsetMs }, 'the clock of this node is right again');
    // A node that is starting, stopping or drained by an operator is left as it is.
    if (this.facts.state !== 'serving' || this.isStopped) return;
    if (isOff) await this.retire();
    else if (this.hasRetired) this.leadAgain();
  }

  private otherMembers(): readonly NodeName[] {
    const members = this.directory.known ? this.directory.members() : [];
    return members.filter((member) => member !== this.raft.self);
  }

  /** What nobody else can take is led on: a wrong time is better than none. */
  private async retire(): Promise<void> {
    const { raft } = this;
    if (this.hasRetired && raft.stats().leaders === 0) return;
    this.hasRetired = true;
    await raft.drain(drainMs);
    if (raft.stats().leaders > 0) this.leadAgain();
  }

  private leadAgain(): void {
    this.hasRetired = false;
    this.raft.undrain();
  }

  /** How far the other's clock is ahead of this one; null when it does not answer. */
  private async offsetOf(node: NodeName): Promise<number | null> {
    const { clock } = this;
    const askedAt = clock.monotonic();
    const told = await this.peers.askOrNull<ToldTime>(node, 'node', 'clock', {}, askMs);
    // It was read somewhere between question and answer.
    return told && told.now - (clock.now() - (clock.monotonic() - askedAt) / 2);
  }
}
