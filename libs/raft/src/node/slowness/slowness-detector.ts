/**
 * Decides whether this node is much slower than its peers. Four times per second it samples its
 * delay, which is the largest of three times: how late the event loop runs a timer, how long a
 * durable write takes, and how long a round trip to a majority takes.
 *
 * A healthy cluster pays only for that sampling. A node that sees a long delay starts a survey: it
 * asks its peers for their delays, and every node that is asked measures its disk and its network
 * too, even if it is idle. The node is slow if its delay has lasted and a majority of the members,
 * without this node, is several times faster. Nobody is therefore slow when all nodes are, or when
 * the others could not work without this node. No step of the decision waits for the disk.
 *
 * A node that has stopped leading has less work, and may look healthy for that reason alone. It
 * therefore stays slow for `slowReturnMs` after its delay has ended, and longer after each relapse.
 *
 * A slow node still leads if no other voter can, and for a minute after a manual transfer unless
 * its disk hangs. While its disk hangs, it buffers up to 16 MiB of new entries, and then ignores
 * its leaders until the disk works again.
 */
import type { NodeName } from '@metad/foundation';
import { DecodeError } from '../../codec/index.js';
import { decodeDelayRequest, encodeDelayReply } from '../frame/delay-frame.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import type { PeerLinks } from '../peer/peer-links.js';
import { DelaySurvey } from './delay-survey.js';
import { nextReturnFactor } from './return-factor.js';
import type { Slowness } from './slowness.js';
import { WriteTimer } from './write-timer.js';

interface Sample extends Pick<Slowness, 'cause' | 'delayMs'> {
  /** True if the disk and the network were both measured. */
  readonly isComplete: boolean;
  /** The number of sampling intervals that the sample covers, at most `intervalsPerSampleMax`. */
  readonly intervals: number;
}

/** The time between two samples, as a multiple of `slowMs`. */
const sampleFactor = 1.25;
/** Number of samples that are kept. A survey also lasts this many samples beyond its last reason. */
const samplesMax = 8;
/** Number of the kept samples' intervals that must show a delay. */
const slowIntervalsMin = 6;
/**
 * A starved event loop takes its samples late, so each covers several intervals. They count only up
 * to this number, so that one or two stalls move no leader, however long they are.
 */
const intervalsPerSampleMax = 2;
/** Number of recent samples whose median a node reports to its peers. */
const reportedSamples = 3;
/** A slow node's delay is at least this multiple of its peers' delay. */
const slowRatio = 4;
/** A slow node has recovered when it is within this fraction of either limit. */
const recoveredPart = 0.5;
/**
 * A leader that accepts this many proposals per second is busy. Its requests then queue in the event
 * loop and on its connection, as they would on any other leader, so those delays count half.
 */
const busyProposalsPerSecond = 1_000;

interface DetectorHost {
  readonly peers: PeerLinks;
  /** Times the log writes of the main loop. */
  readonly writes: WriteTimer;
  members(): readonly NodeName[];
  /** Returns the number of proposals that this node has accepted since it started. */
  proposals(): number;
  onLogFailed(error: unknown): void;
}

export class SlownessDetector {
  /** Null while this node is not slow. */
  slowness: Slowness | null = null;
  private readonly samples: Sample[] = [];
  private readonly probes: WriteTimer;
  private survey: DelaySurvey | null = null;
  /** Number of further samples for which this node suspects itself. */
  private suspectSamples = 0;
  /** Number of further samples for which this node measures itself because a peer has asked. */
  private askedSamples = 0;
  private lateMsMax = 0;
  private sampledAt: number;
  private proposalsBefore = 0;
  /** The last time at which this node was slow and had not recovered. */
  private delayedAt = -Infinity;
  private returnedAt = -Infinity;
  private returnFactor = 1;

  constructor(
    private readonly options: RaftNodeOptions,
    private readonly limits: NodeLimits,
    private readonly host: DetectorHost,
  ) {
    this.probes = new WriteTimer(options.clock);
    this.sampledAt = options.clock.monotonic();
  }

  /** How long the oldest unfinished log write has been running, or 0 if there is none. */
  get writeRunningMs(): number {
    return Math.max(this.host.writes.runningMs, this.probes.runningMs);
  }

  /** `lateMs` is how late the tick's timer ran. */
  tick(lateMs: number): void {
    this.lateMsMax = Math.max(this.lateMsMax, lateMs);
    const now = this.options.clock.monotonic();
    if (now - this.sampledAt < this.limits.slowMs * sampleFactor) return;
    const sample = this.takeSample(now);
    if (this.samples.push(sample) > samplesMax) this.samples.shift();
    this.judge(sample, now);
    this.continueSurvey(sample);
  }

  /** Answers a peer's request for this node's delay. A malformed request gets no reply. */
  onFrame(frame: Uint8Array, respond: (reply: Uint8Array) => void): void {
    try {
      if (decodeDelayRequest(frame)) this.askedSamples = samplesMax;
    } catch (error) {
      if (error instanceof DecodeError) return;
      throw error;
    }
    const recent = this.samples.slice(-reportedSamples);
    const isKnown = recent.filter(({ isComplete }) => isComplete).length === reportedSamples;
    respond(encodeDelayReply(isKnown ? medianDelayOf(recent) : null));
  }

  private takeSample(now: number): Sample {
    const { host, lateMsMax } = this;
    const proposals = host.proposals();
    const perSecond = (1_000 * (proposals - this.proposalsBefore)) / (now - this.sampledAt);
    const covered = Math.floor((now - this.sampledAt) / (this.limits.slowMs * sampleFactor));
    const intervals = Math.min(covered, intervalsPerSampleMax);
    const weight = perSecond >= busyProposalsPerSecond ? 0.5 : 1;
    this.proposalsBefore = proposals;
    this.sampledAt = now;
    this.lateMsMax = 0;
    const writeMs = host.writes.takeLongestMs();
    const probeMs = this.probes.takeLongestMs();
    const roundTripMs = this.survey?.roundTripMs ?? null;
    // A late event loop also notices late that a write has ended or a reply has arrived.
    const delays = {
      disk: Math.max(writeMs ?? 0, probeMs ?? 0) - lateMsMax,
      eventLoop: lateMsMax * weight,
      network: ((roundTripMs ?? 0) - lateMsMax) * weight,
    };
    // A write or a reply can wait for the event loop twice, so the event loop is the likelier cause.
    const cause =
      2 * lateMsMax >= Math.max(delays.disk, delays.network)
        ? 'eventLoop'
        : delays.disk >= delays.network
          ? 'disk'
          : 'network';
    const isComplete = (writeMs ?? probeMs) !== null && roundTripMs !== null;
    return { cause, delayMs: Math.max(...Object.values(delays)), isComplete, intervals };
  }

  private judge(latest: Sample, now: number): void {
    const { slowMs, slowReturnMs } = this.limits;
    const peerDelayMs = this.survey?.peerDelayMs ?? null;
    const limitMs = Math.max(slowMs, slowRatio * (peerDelayMs ?? 0));
    const isDelayed = ({ delayMs }: Sample): boolean => delayMs >= limitMs;
    const delayed = this.samples.filter(isDelayed).reduce((sum, one) => sum + one.intervals, 0);
    const hasLasted = isDelayed(latest) && delayed >= slowIntervalsMin;
    if (hasLasted && peerDelayMs !== null) {
      if (this.slowness === null) {
        this.returnFactor = nextReturnFactor(
          this.returnFactor,
          now - this.returnedAt,
          slowReturnMs,
        );
      }
      this.slowness = { cause: latest.cause, delayMs: latest.delayMs, peerDelayMs };
      this.delayedAt = now;
    } else if (this.slowness === null) {
      return;
    } else if (medianDelayOf(this.samples) >= limitMs * recoveredPart) {
      this.delayedAt = now;
    } else if (now - this.delayedAt >= slowReturnMs * this.returnFactor) {
      this.slowness = null;
      this.returnedAt = now;
    }
  }

  private continueSurvey(latest: Sample): void {
    const { options, host } = this;
    const { slowMs } = this.limits;
    // Outside a survey, a late reply to a Raft frame is the only sign of a slow network.
    if (this.slowness !== null || latest.delayMs >= slowMs || host.peers.replyWaitMs >= slowMs) {
      this.suspectSamples = samplesMax;
    }
    if (this.suspectSamples === 0 && this.askedSamples === 0) {
      this.survey = null;
      return;
    }
    this.survey ??= new DelaySurvey(options.transport, options.clock);
    this.survey.ask(options.self, host.members(), this.suspectSamples > 0);
    this.suspectSamples = Math.max(0, this.suspectSamples - 1);
    this.askedSamples = Math.max(0, this.askedSamples - 1);
    this.probeDisk();
  }

  /** Makes sure that the next sample includes a write. A nearly full disk is left alone. */
  private probeDisk(): void {
    const { host, probes } = this;
    const { log } = this.options;
    if (host.writes.isRunning || probes.isRunning || log.diskSpace() !== 'enough') return;
    probes.start();
    log.probeDisk().then(
      () => probes.stop(),
      (error: unknown) => host.onLogFailed(error),
    );
  }
}

function medianDelayOf(samples: readonly Sample[]): number {
  const delays = samples.map(({ delayMs }) => delayMs).sort((a, b) => a - b);
  return delays[delays.length >> 1] ?? 0;
}
