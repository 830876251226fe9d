import { alignedTime, type Clock } from '@metad/foundation';
import { describeFailure } from '@metad/projection';

/** Interval between probes. */
const probeIntervalMs = 1_000;
/** Interval between probes while a problem is suspected but not yet confirmed. */
const suspectIntervalMs = 100;
/** A probe that takes longer than this counts as a failure. */
const slowMs = 100;
/** An unanswered probe counts as one failure for each such period. */
const silenceMs = 500;
/** After this many periods without a reply, the probe's connection is replaced. */
const silencesMax = 6;
/** After this many periods without any reply, the second connection of the probe is silent too. */
const outageSilences = silencesMax + 2;
/** Number of consecutive failures that confirm a problem. */
const failuresMin = 3;
/** A node withdraws only if it reaches a database this many times faster through a peer. */
const speedupMin = 4;
/** Time limit for a peer's reply, which includes a probe on that peer. */
const peerReplyMs = 500;
/** Number of consecutive good probes after which a node returns if its tables have caught up. */
const successesMin = 5;
/** Number of consecutive good probes after which a node returns in any case. */
const successesMax = 60;

const SILENCE = 'PostgreSQL does not reply to this node';

/** The other members of the cluster. */
export interface DatabaseLinkPeers {
  names(): readonly string[];
  /**
   * Tells a peer whether this node has withdrawn, and returns true if the peer can read its tables
   * now. Rejects if the peer does not reply, or runs a release that does not know the request.
   */
  checkLink(peer: string, isWithdrawn: boolean, timeoutMs: number): Promise<boolean>;
}

export interface DatabaseLinkMonitorDependencies {
  readonly clock: Clock;
  readonly peers: DatabaseLinkPeers;
  /** Runs a trivial statement on a connection that no other work can occupy. */
  probe(): Promise<unknown>;
  /** Closes the probe's connection, so that an unanswered probe rejects. */
  abortProbe(): void;
  /** Returns true if the tables are open and recent enough to serve lists without a wait. */
  isCaughtUp(): boolean;
  /** Closes the connections of the writer and of queries. New ones are opened on demand. */
  reconnect(): void;
  /** Returns true if any long transaction delays the probe, as on PGlite. Silence is then no outage. */
  hasOneSession(): boolean;
  /** Called when `silence` begins. */
  onSilence(): void;
  onTrouble(reason: string, error: unknown): void;
}

/**
 * Detects that this node's link to PostgreSQL is silent, refused or slow while a peer has a good one.
 * The node then *withdraws*: it passes its lists to such peers, its *substitutes*, and leaves the
 * writing of shared tables to other nodes.
 *
 * A node is judged against its peers. If no peer does better, the node does not withdraw, and only
 * reports the `outage`. Three rules keep a common cause from looking like a bad link:
 * - A peer answers with a new probe, and not from memory.
 * - The node withdraws only if its own probe fails again after a peer has answered.
 * - The peer's time is measured on this node, so a busy event loop lengthens both times.
 *
 * Silence is counted in timer periods and not in elapsed time, so a pause of the process counts once.
 */
export class DatabaseLinkMonitor {
  /** Why this node has withdrawn, or null if it has not. */
  reason: string | null = null;
  /** The durations of the latest consecutive failures, at most `failuresMin` of them. */
  private failures: number[] = [];
  private successes = 0;
  /** The number of periods of silence since the latest reply or refusal. */
  private silences = 0;
  /** The errors of the latest consecutive probes that were refused, at most `failuresMin` of them. */
  private refusals: string[] = [];
  /** True if a probe has been aborted during a withdrawal, and no good probe has followed. */
  private wasSilent = false;
  /** The reply time of each peer whose last answer was that it can read its tables. */
  private readonly peerMs = new Map<string, number>();
  private readonly listeners: (() => void)[] = [];
  private cancelTimer: () => void = () => undefined;
  private isStopped = false;

  constructor(private readonly ports: DatabaseLinkMonitorDependencies) {}

  start(): void {
    this.schedule(probeIntervalMs);
  }

  stop(): void {
    this.isStopped = true;
    this.cancelTimer();
  }

  /** Says that PostgreSQL has not replied for about five seconds, or is null. */
  get silence(): string | null {
    return this.silences >= outageSilences ? SILENCE : null;
  }

  /** Why the probe keeps failing, whether or not this node has withdrawn. Null for a slow link. */
  get outage(): string | null {
    return this.silence ?? this.refusals[failuresMin - 1] ?? null;
  }

  /** Registers a listener that is called when this node withdraws or returns. */
  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Returns the sorted names of the peers that take this node's lists. Empty unless withdrawn. */
  substitutes(): readonly string[] {
    return this.reason === null ? [] : [...this.peerMs.keys()].sort();
  }

  /** Probes the link for a peer, and returns true if this node can be that peer's substitute. */
  async check(): Promise<boolean> {
    if (this.isStopped || this.reason !== null || this.failures.length >= failuresMin) return false;
    return this.ports.probe().then(
      () => true,
      () => false,
    );
  }

  private schedule(delayMs: number): void {
    if (this.isStopped) return;
    const { clock } = this.ports;
    const run = (): void => void this.probeAndSchedule();
    this.cancelTimer =
      clock.at?.(alignedTime(clock, clock.monotonic() + delayMs, delayMs), run) ??
      clock.after(delayMs, run);
  }

  private async probeAndSchedule(): Promise<void> {
    await this.probe();
    const isSuspect = this.failures.length > 0 && this.failures.length < failuresMin;
    this.schedule(isSuspect ? suspectIntervalMs : probeIntervalMs);
  }

  private async probe(): Promise<void> {
    const { clock } = this.ports;
    const startedAt = clock.monotonic();
    let silences = 0;
    const countSilence = (): void => {
      this.cancelTimer = clock.after(silenceMs, countSilence);
      silences += 1;
      if (!this.ports.hasOneSession()) this.silences += 1;
      this.recordFailure(silences * silenceMs, `${SILENCE} in time`);
      if (this.silences === outageSilences) this.ports.onSilence();
      if (silences % silencesMax !== 0) return;
      this.wasSilent ||= this.reason !== null;
      this.ports.abortProbe();
    };
    this.cancelTimer = clock.after(silenceMs, countSilence);
    const error = await this.ports.probe().then(() => null, describeFailure);
    this.cancelTimer();
    // The error of an aborted probe is not PostgreSQL's.
    if (error === null || silences < silencesMax) {
      this.silences = 0;
      this.refusals = error === null ? [] : [...this.refusals, error].slice(-failuresMin);
    }
    // A late result has been counted already.
    if (this.isStopped || silences > 0) return;
    const ms = Math.round(clock.monotonic() - startedAt);
    if (error !== null) this.recordFailure(Infinity, error);
    else if (ms > slowMs) this.recordFailure(ms, `PostgreSQL takes ${ms} ms to reply to this node`);
    else this.recordSuccess();
  }

  private recordFailure(ms: number, cause: string): void {
    const isWithdrawn = this.reason !== null;
    if (!isWithdrawn && this.failures.length === 0) this.peerMs.clear();
    this.failures = [...this.failures, ms].slice(-failuresMin);
    this.successes = 0;
    if (isWithdrawn || this.hasMuchFasterPeer())
      this.setReason(`${cause}, so other nodes answer its lists`);
    // Ask the peers before the last failure, which then shows that only this node's link is bad.
    if (isWithdrawn || this.failures.length >= failuresMin - 1) this.askPeers();
  }

  private hasMuchFasterPeer(): boolean {
    if (this.failures.length < failuresMin) return false;
    const ownMs = Math.min(...this.failures);
    return [...this.peerMs.values()].some((ms) => ms * speedupMin <= ownMs);
  }

  private recordSuccess(): void {
    // Statements that were sent during the silence would otherwise wait for their timeouts.
    if (this.wasSilent) this.ports.reconnect();
    this.wasSilent = false;
    this.failures = [];
    if (this.reason === null) return;
    this.successes += 1;
    if (this.successes >= (this.ports.isCaughtUp() ? successesMin : successesMax))
      this.setReason(null);
    this.askPeers();
  }

  private askPeers(): void {
    const names = this.ports.peers.names();
    for (const peer of this.peerMs.keys()) if (!names.includes(peer)) this.removePeer(peer);
    for (const peer of names) void this.askPeer(peer);
  }

  private async askPeer(peer: string): Promise<void> {
    const { clock, peers } = this.ports;
    const startedAt = clock.monotonic();
    const isUsable = await peers
      .checkLink(peer, this.reason !== null, peerReplyMs)
      .catch(() => false);
    if (isUsable) this.peerMs.set(peer, clock.monotonic() - startedAt);
    else this.removePeer(peer);
  }

  private removePeer(peer: string): void {
    this.peerMs.delete(peer);
    if (this.peerMs.size === 0) this.setReason(null);
  }

  private setReason(reason: string | null): void {
    const hasChanged = (reason === null) !== (this.reason === null);
    this.reason = reason;
    if (!hasChanged) return;
    if (reason !== null) this.ports.onTrouble(reason, null);
    for (const listener of this.listeners) listener();
  }
}
