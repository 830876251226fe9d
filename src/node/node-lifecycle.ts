import { Inject, Injectable } from '@nestjs/common';
import { MetadError, SYSTEM_PARTITION } from '@metad/contract';
import { delay, type Clock, type PartitionId } from '@metad/foundation';
import { NotAdmitted } from '@metad/raft';
import type { Configuration } from '@metad/settings/configuration.js';
import type { Logger } from '../common/logger.js';
import { NatsConnectionMonitor } from '../transport/nats/nats-connection-monitor.js';
import { NatsServerStrategy } from '../transport/nats/nats-server.strategy.js';
import { ConsensusLifecycle } from '../consensus/lifecycle/consensus-lifecycle.js';
import { MembershipReconciler } from '../consensus/membership/membership-reconciler.js';
import { LocalNodeInfo, type NodeLifecycleState } from '../common/local-node-info.js';
import { LifecycleHooks, type LifecycleHook } from '../common/lifecycle-hooks.js';
import { waitForPromiseOrTimeout } from '../common/wait-at-most.js';
import { CLOCK, NODE_CONFIGURATION_TOKEN, LOGGER } from '../common/tokens.js';
import { STOP_SIGNALS } from './stop-signals.js';

const drainTimeoutMs = 10_000;
/**
 * Time limit for a graceful shutdown after the stop delay, even if a component hangs. It is below the
 * time after which service managers kill a process.
 */
const stopMsMax = 25_000;
/**
 * Time limit for shutting down after a fatal error. Unfinished work is completed at the next start.
 */
const failedStopMsMax = 300;
const hookTimeoutMs = 5_000;
/**
 * Extra time beyond a lifecycle hook's own timeout, so that a hook that meets its timeout is not
 * interrupted.
 */
const hookGraceMs = 1_000;
const pendingPollMs = 20;
/** A starting node waits this long for the lease with which it joins a numbered queue group. */
const queueGroupWaitMs = 5_000;
const neededAfterMs = 3_000;
/** A handover makes the node reject commands, so one that found no successor is repeated only rarely. */
const handOverRetryMs = 5_000;

/**
 * What a node gives up for each reason that takes it out of service. A node that gives up both for
 * one reason is drained.
 */
const GIVES_UP = {
  operator: { leaderships: true, subjects: true },
  // The other nodes continue without this one, so it could not answer with current data.
  disk: { leaderships: true, subjects: true },
  // Leaders stop replicating to a removed node, so requests to it would stall.
  removal: { leaderships: true, subjects: true },
  clock: { leaderships: true, subjects: false },
  // A lookup waits until the node has applied the latest entries, even if the node leads nothing.
  // The Raft node moves the leaderships of a slow node by itself.
  slowness: { leaderships: false, subjects: true },
} as const;

type OutOfServiceReason = keyof typeof GIVES_UP;

/** The URLs on which the node serves the HTTP API and the health probes. */
interface ListenUrls {
  readonly http: string;
  readonly probes: string;
}

/**
 * Starts, drains and stops the node. Startup recovers the log, joins the cluster and begins to
 * serve. Shutdown waits for the stop delay, stops accepting work, transfers leaderships, finishes
 * in-flight requests and flushes the projections. A second signal exits at once.
 *
 * In between, the node keeps the set of reasons for which it is out of service. Its state, its
 * subscriptions and its willingness to lead follow from the whole set, so the end of one reason
 * cannot cancel another.
 */
@Injectable()
export class NodeLifecycle {
  /** The signal that has stopped the node, if any. */
  signal: NodeJS.Signals | undefined;
  private stopRequested!: (reason: string) => void;
  private readonly stopReason: Promise<string>;
  private readonly reasons = new Set<OutOfServiceReason>();
  /** Counts the changes of `reasons`. The work for one change ends when the next one is made. */
  private changes = 0;
  /** Resolves when the latest change has taken effect. */
  private latestChange = Promise.resolve();
  /** When this node last returned to service because no other node could take over. */
  private resumedAt = -Infinity;
  private exitCode = 0;
  private readonly failureCallbacks: (() => void)[] = [];

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    private readonly consensus: ConsensusLifecycle,
    @Inject(LOGGER) private readonly logger: Logger,
    private readonly nodeInfo: LocalNodeInfo,
    private readonly hooks: LifecycleHooks,
    private readonly strategy: NatsServerStrategy,
    private readonly membership: MembershipReconciler,
    private readonly natsConnectionMonitor: NatsConnectionMonitor,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {
    this.stopReason = new Promise((resolve) => (this.stopRequested = resolve));
  }

  /**
   * Registers a callback that makes a transport stop accepting requests after a fatal error. The
   * callback is called synchronously and must not throw.
   */
  onFailure(shut: () => void): void {
    this.failureCallbacks.push(shut);
  }

  get state(): NodeLifecycleState {
    return this.nodeInfo.state;
  }

  /** The reasons for which this node is draining or drained. */
  get drainReasons(): OutOfServiceReason[] {
    return [...this.reasons].filter((one) => GIVES_UP[one].leaderships && GIVES_UP[one].subjects);
  }

  /**
   * Transfers this node's leaderships and unsubscribes from the shared subjects, so that it can be
   * stopped without affecting clients. The node stays drained until `undrain` or a restart. Throws
   * RULE_VIOLATED if no other node can take over, or if the node is starting or stopping.
   */
  async drain(): Promise<void> {
    if (this.state === 'starting' || this.state === 'stopping') {
      throw ruleViolated('node-serving', `a node that is ${this.state} cannot be drained`);
    }
    const { resumedAt } = this;
    this.setReason('operator', true);
    await this.latestChange;
    if (this.resumedAt === resumedAt) return;
    const message =
      'cannot drain: no other node can take over the partitions that this node leads, so it goes on serving';
    throw ruleViolated('drain-needs-successor', message);
  }

  /** Ends an operator's drain. The node stays out of service while it has another reason. */
  undrain(): void {
    this.setReason('operator', false);
  }

  /**
   * Adds or removes a reason, and returns true if that changed the set. The source of a lasting
   * condition must repeat the call, because a node that starts or has to lead ignores the reason.
   */
  setReason(reason: OutOfServiceReason, applies: boolean): boolean {
    if (this.state === 'starting' || this.isStopping) return false;
    if (this.reasons.has(reason) === applies) return false;
    const isTooSoon =
      reason !== 'operator' && this.clock.monotonic() - this.resumedAt < handOverRetryMs;
    if (applies && GIVES_UP[reason].leaderships && isTooSoon) return false;
    if (applies) this.reasons.add(reason);
    else this.reasons.delete(reason);
    this.onReasonsChanged();
    return true;
  }

  /** Stops the node after a fatal error. */
  fail(error: Error): void {
    this.logger.fatal({ err: error }, 'stopping this node after a fatal error');
    if (error instanceof NotAdmitted) this.exitCode = this.configuration.notAdmittedExitCode;
    else this.exitCode ||= 1;
    for (const shut of this.failureCallbacks) shut();
    this.stopRequested('fault');
  }

  /**
   * Starts the node and serves requests. Resolves with the exit code when everything has stopped.
   */
  async untilStopped(listens: ListenUrls): Promise<number> {
    this.listenToSignals();
    this.follow();
    this.strategy.openAdmin();
    const starting = this.start(listens).catch((error: unknown) => {
      // A shutdown closes the log and the connection, which an unfinished step may still use.
      if (this.isStopping) this.logger.debug({ err: error }, 'the startup was interrupted');
      else this.fail(error instanceof Error ? error : new Error(String(error)));
    });
    const reason = await this.stopReason;
    const wasStarting = this.state === 'starting';
    this.nodeInfo.state = 'stopping';
    this.logger.info({ reason }, 'stopping');
    if (!wasStarting && !this.hasFailed) await this.delayStop();
    const atOnce = wasStarting || this.hasFailed;
    if (!atOnce) for (const hook of this.hooks.all) await hook.beforeDrain?.();
    const stopping = this.stop(atOnce);
    await waitForPromiseOrTimeout(this.hasFailed ? failedStopMsMax : stopMsMax, stopping);
    await waitForPromiseOrTimeout(100, starting);
    return this.exitCode;
  }

  private async start(listens: ListenUrls): Promise<void> {
    const { members, partitions } = this.configuration;
    await this.consensus.start();
    for (const hook of this.hooks.all) {
      if (this.isStopping) return;
      await hook.start?.();
      this.logger.debug({ stage: hook.name }, 'started a component');
    }
    await this.consensus.waitUntilServing();
    if (this.isStopping) return;
    this.strategy.openShared();
    this.nodeInfo.state = 'serving';
    this.membership.onLeaving(() => this.setReason('removal', true));
    // A request that follows the `ready` line must find this node's subscriptions at the broker.
    await this.untilInQueueGroup();
    await this.natsConnectionMonitor.waitForBroker();
    if (this.isStopping) return;
    // Log the `ready` line regardless of the configured log level, because the programs that launch
    // a node wait for that line.
    this.logger.child({}, { level: 'info' }).info({ ...listens, members, partitions }, 'ready');
  }

  /**
   * Goes on serving while the readiness probe fails, because a load balancer sends requests until it
   * has noticed the stop. A fatal error ends the delay.
   *
   * A node that is still starting has no delay. During the delay, and while a node is drained, each
   * HTTP connection is closed after its next response.
   */
  private async delayStop(): Promise<void> {
    const { stopDelayMs: ms } = this.configuration;
    if (ms === 0) return;
    this.logger.info({ ms }, 'serving until the stop delay has passed');
    await new Promise<void>((resolve) => {
      const cancel = this.clock.after(ms, resolve);
      this.onFailure(() => {
        cancel();
        resolve();
      });
    });
  }

  private async stop(atOnce: boolean): Promise<void> {
    if (!atOnce) {
      await this.retire(() => false);
      await this.eachHook((hook) => hook.flush?.(hookTimeoutMs));
    }
    await this.eachHook((hook) => hook.stop(atOnce ? 0 : hookTimeoutMs));
    await this.strategy.close();
    await this.consensus.stop();
  }

  private givesUp(what: 'leaderships' | 'subjects'): boolean {
    return [...this.reasons].some((reason) => GIVES_UP[reason][what]);
  }

  private onReasonsChanged(): void {
    this.changes += 1;
    this.latestChange = this.applyReasons(this.changes);
    this.latestChange.catch((err: unknown) =>
      this.logger.warn({ err }, 'failed to take this node out of service'),
    );
  }

  /** Every step may be repeated, so a later change can take over from any point. */
  private async applyReasons(change: number): Promise<void> {
    const isSuperseded = (): boolean => change !== this.changes || this.isStopping;
    const drains = this.drainReasons.length > 0;
    if (!this.givesUp('leaderships')) this.consensus.undrain();
    if (drains) {
      if (this.state === 'serving') this.nodeInfo.state = 'draining';
      await this.retire(isSuperseded);
    } else {
      if (this.state !== 'serving') this.logger.info('undrained');
      this.nodeInfo.state = 'serving';
      if (this.givesUp('subjects')) void this.strategy.closeShared();
      else this.strategy.openShared();
      if (!this.givesUp('leaderships')) return;
      await this.handOver();
    }
    if (this.isStopping) return;
    if (isSuperseded()) await this.latestChange;
    else if (this.consensus.countLedPartitions() > 0) this.resume();
    else if (drains) this.nodeInfo.state = 'drained';
  }

  /**
   * Stops accepting new requests, transfers leaderships and waits for in-flight requests to finish.
   */
  private async retire(isSuperseded: () => boolean): Promise<void> {
    const startedAt = this.clock.monotonic();
    await this.strategy.closeShared();
    if (!isSuperseded()) await this.handOver();
    if (!isSuperseded()) await this.untilAnswered();
    if (isSuperseded()) return;
    const ms = Math.round(this.clock.monotonic() - startedAt);
    const leads = this.consensus.countLedPartitions();
    this.logger.info({ ms, leads, reasons: this.drainReasons }, 'drained');
  }

  private handOver(): Promise<void> {
    const isFaulty = this.reasons.has('disk') || this.reasons.has('clock');
    return this.consensus.drain(drainTimeoutMs, isFaulty);
  }

  /**
   * Calls `act` for each lifecycle hook in reverse start order. A hook that fails or hangs, for
   * example on an unreachable database, must not block the others. Its unfinished work is completed
   * at the next start.
   */
  private async eachHook(act: (hook: LifecycleHook) => Promise<void> | undefined): Promise<void> {
    for (const hook of [...this.hooks.all].reverse()) {
      try {
        await waitForPromiseOrTimeout(hookTimeoutMs + hookGraceMs, act(hook) ?? Promise.resolve());
      } catch (error) {
        this.logger.warn({ stage: hook.name, err: error }, 'a component did not stop cleanly');
      }
    }
  }

  private async untilInQueueGroup(): Promise<void> {
    const giveUpAt = this.clock.monotonic() + queueGroupWaitMs;
    while (!this.strategy.groups.hasJoined && this.clock.monotonic() < giveUpAt) {
      await delay(this.clock, pendingPollMs);
    }
  }

  private async untilAnswered(): Promise<void> {
    const giveUpAt = this.clock.monotonic() + drainTimeoutMs;
    while (this.strategy.pending() > 0 && this.clock.monotonic() < giveUpAt) {
      await delay(this.clock, pendingPollMs);
    }
  }

  /**
   * Subscribes to the NATS subjects of a partition's leader when this node starts to serve as that
   * leader, and unsubscribes when it stops.
   */
  private follow(): void {
    this.consensus.onServing((partition: PartitionId, serving: boolean) => {
      if (serving && this.givesUp('leaderships')) this.resumeLaterIfLeading();
      if (partition === SYSTEM_PARTITION) return;
      if (serving) this.strategy.openLeader(partition);
      else this.strategy.closeLeader(partition);
    });
  }

  /** Gives a node that has won an election the time to hand the partition over again. */
  private resumeLaterIfLeading(): void {
    const { changes } = this;
    this.clock.after(neededAfterMs, () => {
      const isSettled = this.state === 'drained' || this.state === 'serving';
      if (isSettled && changes === this.changes && this.consensus.countLedPartitions() > 0)
        this.resume();
    });
  }

  /** Drops the reasons that forbid leading, because no other node can take over a partition. */
  private resume(): void {
    for (const reason of this.reasons)
      if (GIVES_UP[reason].leaderships) this.reasons.delete(reason);
    this.resumedAt = this.clock.monotonic();
    this.onReasonsChanged();
  }

  private get isStopping(): boolean {
    return this.state === 'stopping';
  }

  private get hasFailed(): boolean {
    return this.exitCode !== 0;
  }

  private listenToSignals(): void {
    for (const signal of STOP_SIGNALS) {
      process.on(signal, () => {
        if (this.isStopping) process.exit(130);
        this.signal = signal;
        this.stopRequested(signal);
      });
    }
  }
}

const ruleViolated = (rule: string, message: string): MetadError =>
  new MetadError('RULE_VIOLATED', message, { rule });
