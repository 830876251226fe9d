import type { MessageRejectionReason } from '../core/index.js';
import type { Partition } from './partition/partition.js';
import type { PeerLink } from './peer/peer-link.js';
import type { Slowness } from './slowness/slowness.js';

/** Statistics of a Raft node. Counters are totals since startup; the rest are the latest values. */
export interface NodeStatsSnapshot {
  readonly partitions: number;
  readonly quietPartitions: number;
  readonly leaders: number;
  /** True while all live nodes agree to place all leaders on one node. */
  readonly gathersLeaders: boolean;
  readonly proposalsInFlight: number;
  /** Number of durable log writes. */
  readonly rounds: number;
  readonly entriesWritten: number;
  readonly proposals: number;
  readonly applied: number;
  /** Moving average of the number of Raft `Ready` batches combined into one durable log write. */
  readonly readiesPerRound: number;
  /** Moving average of the number of entries per durable log write. */
  readonly entriesPerRound: number;
  /** Moving average of the duration of a durable log write, in milliseconds. */
  readonly writeMs: number;
  /** Duration of the slowest durable log write in the last measurement interval. */
  readonly writeMsMax: number;
  /** Moving average of the event loop delay in milliseconds, measured as the lateness of ticks. */
  readonly loopDelayMs: number;
  /** Longest event loop delay in the last measurement interval, in milliseconds. */
  readonly loopDelayMsMax: number;
  /** How long the oldest unfinished log write has been running, or 0 if there is none. */
  readonly writeRunningMs: number;
  /** Null unless this node is much slower than its peers, or has been until recently. */
  readonly slowness: Slowness | null;
  readonly framesInFlight: number;
  readonly gatheredBytes: number;
  readonly droppedMessages: number;
  readonly snapshotsTaken: number;
  readonly snapshotFailures: number;
  readonly malformedFrames: number;
  /** Number of times that a peer became reachable or restarted. */
  readonly peerReturns: number;
  /** Number of invalid Raft messages from peers, by rejection reason. */
  readonly refusedMessages: Readonly<Partial<Record<MessageRejectionReason, number>>>;
}

const smoothing = 0.1;
const smooth = (before: number, value: number): number => before + (value - before) * smoothing;

/**
 * The statistics that the `NodeStats` class accumulates. The other fields of `NodeStatsSnapshot`
 * are collected from other components on request.
 */
type LoopCounters = Pick<
  NodeStatsSnapshot,
  | 'rounds'
  | 'entriesWritten'
  | 'proposals'
  | 'applied'
  | 'malformedFrames'
  | 'peerReturns'
  | 'refusedMessages'
  | 'readiesPerRound'
  | 'entriesPerRound'
  | 'writeMs'
  | 'writeMsMax'
  | 'loopDelayMs'
  | 'loopDelayMsMax'
>;

/** Accumulates the counters and moving averages of the Raft node's main loop. */
export class NodeStats implements LoopCounters {
  rounds = 0;
  entriesWritten = 0;
  proposals = 0;
  applied = 0;
  malformedFrames = 0;
  peerReturns = 0;
  readonly refusedMessages: Partial<Record<MessageRejectionReason, number>> = {};
  readiesPerRound = 0;
  entriesPerRound = 0;
  writeMs = 0;
  writeMsMax = 0;
  loopDelayMs = 0;
  loopDelayMsMax = 0;
  private writeMsWorst = 0;
  private loopDelayMsWorst = 0;

  refused(refusal: MessageRejectionReason): void {
    this.refusedMessages[refusal] = (this.refusedMessages[refusal] ?? 0) + 1;
  }

  proposed(count: number): void {
    this.proposals += count;
  }

  wrote(readies: number, entries: number, milliseconds: number): void {
    this.rounds += 1;
    this.entriesWritten += entries;
    this.readiesPerRound = smooth(this.readiesPerRound, readies);
    this.entriesPerRound = smooth(this.entriesPerRound, entries);
    this.writeMs = smooth(this.writeMs, milliseconds);
    if (milliseconds > this.writeMsWorst) this.writeMsWorst = milliseconds;
  }

  ticked(lateMs: number): void {
    this.loopDelayMs = smooth(this.loopDelayMs, lateMs);
    if (lateMs > this.loopDelayMsWorst) this.loopDelayMsWorst = lateMs;
  }

  counters(): LoopCounters {
    const { rounds, entriesWritten, proposals, applied, malformedFrames, peerReturns } = this;
    const refusedMessages = { ...this.refusedMessages };
    const { readiesPerRound, entriesPerRound, writeMs, writeMsMax } = this;
    const { loopDelayMs, loopDelayMsMax } = this;
    return {
      rounds,
      entriesWritten,
      proposals,
      applied,
      malformedFrames,
      peerReturns,
      refusedMessages,
      readiesPerRound,
      entriesPerRound,
      writeMs,
      writeMsMax,
      loopDelayMs,
      loopDelayMsMax,
    };
  }

  /** Publishes the maximum write time and loop delay of the past interval, and starts a new one. */
  endInterval(): void {
    this.writeMsMax = this.writeMsWorst;
    this.loopDelayMsMax = this.loopDelayMsWorst;
    this.writeMsWorst = 0;
    this.loopDelayMsWorst = 0;
  }
}

export function countPartitionsByState(
  all: Iterable<Partition>,
): Pick<NodeStatsSnapshot, 'partitions' | 'quietPartitions' | 'leaders'> {
  const counts = { partitions: 0, quietPartitions: 0, leaders: 0 };
  for (const { state, role } of all) {
    counts.partitions += 1;
    if (state === 'quiet') counts.quietPartitions += 1;
    if (role === 'leader') counts.leaders += 1;
  }
  return counts;
}

export function sumPeerLinkStats(
  links: Iterable<PeerLink>,
): Pick<NodeStatsSnapshot, 'framesInFlight' | 'gatheredBytes' | 'droppedMessages'> {
  const counts = { framesInFlight: 0, gatheredBytes: 0, droppedMessages: 0 };
  for (const link of links) {
    counts.framesInFlight += link.framesInFlight;
    counts.gatheredBytes += link.gatheredBytes;
    counts.droppedMessages += link.droppedMessages;
  }
  return counts;
}
