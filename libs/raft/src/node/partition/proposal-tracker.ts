import {
  appendToSmallArray,
  EMPTY_LIST,
  invariant,
  type LogIndex,
  type NodeName,
  type Term,
} from '@metad/foundation';
import type { Entry } from '../../core/index.js';
import type { ProposalDropReason } from '../state-machine-port.js';
import { ProposalList, type Proposal } from './proposal-list.js';

/**
 * The number of proposals on this node, across all partitions, that still await a result, and the
 * limit on that number.
 */
export interface InFlightProposalBudget {
  inFlight: number;
  readonly inFlightMax: number;
}

/**
 * Tracks this node's proposals for one partition until their results are known.
 *
 * A queued proposal has not reached the Raft core, so it can be dropped with the certainty that it
 * has no effect. An appended proposal waits until the entry at its index is applied. The proposal
 * succeeded if that entry has the same term, and otherwise can never be committed. Appended
 * proposals keep waiting when this node loses leadership, because the next leader may still commit
 * them.
 */
export class ProposalTracker {
  private readonly queue = new ProposalList();
  private readonly inLog = new ProposalList();
  private shadowedCount = 0;

  constructor(
    private readonly admission: InFlightProposalBudget,
    private readonly inFlightMax: number,
  ) {}

  get queued(): number {
    return this.queue.size;
  }

  get inFlight(): number {
    return this.queue.size + this.inLog.size + this.shadowedCount;
  }

  /** Queues a proposal. Returns false if the partition or node is at its in-flight limit. */
  admit(proposal: Proposal): boolean {
    const { admission } = this;
    if (this.inFlight >= this.inFlightMax) return false;
    if (admission.inFlight >= admission.inFlightMax) return false;
    admission.inFlight += 1;
    this.queue.push(proposal);
    return true;
  }

  /** Returns the data of the oldest queued proposals, within the limits, without dequeuing them. */
  peek(countMax: number, bytesMax: number): readonly Uint8Array[] {
    let datas: readonly Uint8Array[] = EMPTY_LIST;
    let bytes = 0;
    for (let at = this.queue.first; at !== null; at = at.next) {
      bytes += at.data.length;
      if (datas.length === countMax || (datas.length > 0 && bytes > bytesMax)) break;
      datas = appendToSmallArray(datas, at.data);
    }
    return datas;
  }

  /**
   * Records that the Raft core has appended the oldest `count` queued proposals to the log. Their
   * entries have consecutive indexes, starting at `first`.
   */
  accepted(count: number, first: LogIndex, term: Term): void {
    invariant(count <= this.queue.size, 'the core must not accept more proposals than were queued');
    for (let at = 0; at < count; at += 1) {
      this.place(this.queue.shift() as Proposal, first + at, term);
    }
  }

  /** Tracks a proposal that bypassed the queue, such as a membership change. */
  track(proposal: Proposal, at: { readonly index: LogIndex; readonly term: Term }): void {
    this.admission.inFlight += 1;
    this.place(proposal, at.index, at.term);
  }

  /**
   * Returns the value that the caller attached when it proposed this entry, such as the parsed
   * command. Returns undefined if the entry was not proposed on this node.
   */
  attachmentOf(entry: Entry): unknown {
    let proposal = this.inLog.at(entry.index);
    while (proposal !== null && proposal.term !== entry.term) proposal = proposal.shadowed;
    return proposal?.attachment;
  }

  /**
   * Reports the result of each proposal that was appended at the applied entry's index. A proposal
   * with the entry's term was applied. A proposal with another term was overwritten and is reported
   * as dropped.
   */
  applied(entry: Entry, result: unknown, leader: NodeName | null): void {
    const first = this.inLog.take(entry.index);
    if (first === null) return;
    for (let at: Proposal | null = first; at !== null; at = at.shadowed) {
      if (at !== first) this.shadowedCount -= 1;
      this.admission.inFlight -= 1;
      if (at.term === entry.term) at.observer.applied(result, entry.index, entry.term);
      else at.observer.dropped('replaced', leader);
    }
  }

  /**
   * Called after a snapshot has replaced the log up to `index`. Tells the proposers of entries up
   * to that index that their commands may or may not have been applied.
   */
  skippedTo(index: LogIndex): void {
    while (this.inLog.first !== null && this.inLog.first.index <= index) {
      this.unknown(
        this.inLog.shift(),
        'a snapshot from the leader replaced the log entry before it was applied',
      );
    }
  }

  /** Drops all proposals that have not reached the Raft core yet. */
  dropQueued(reason: ProposalDropReason, leader: NodeName | null): void {
    this.admission.inFlight -= this.queue.size;
    for (let at = this.queue.takeAll(); at !== null; at = at.next) {
      at.observer.dropped(reason, leader);
    }
  }

  /**
   * Ends all pending proposals when the partition or the node stops. Queued proposals are reported
   * as dropped, and proposals already in the log as having an unknown result.
   */
  stop(reason: string): void {
    this.dropQueued('stopping', null);
    for (let at = this.inLog.takeAll(); at !== null; at = at.next) this.unknown(at, reason);
  }

  /** Ends the proposals whose deadline has passed, and notifies their proposers. */
  expire(now: number): void {
    while (this.inLog.first !== null && this.inLog.first.deadline <= now) {
      this.unknown(this.inLog.shift(), 'a majority of replicas did not confirm the entry in time');
    }
    const { first } = this.queue;
    if (first !== null && first.deadline <= now) this.dropQueued('overloaded', null);
  }

  private place(proposal: Proposal, index: number, term: Term): void {
    proposal.index = index;
    proposal.term = term;
    proposal.shadowed = this.inLog.take(index);
    if (proposal.shadowed !== null) this.shadowedCount += 1;
    this.inLog.place(proposal);
  }

  private unknown(first: Proposal | null, reason: string): void {
    for (let at = first; at !== null; at = at.shadowed) {
      if (at !== first) this.shadowedCount -= 1;
      this.admission.inFlight -= 1;
      at.observer.unknown(reason);
    }
  }
}
