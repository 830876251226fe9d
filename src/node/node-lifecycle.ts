import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { delay, type PartitionId } from '@metad/foundation';
import type { Configuration } from '../config/configuration.js';
import type { Logger } from '../common/logger.js';
import { NatsConnectionMonitor } from '../transport/nats/nats-connection-monitor.js';
import { NatsServerStrategy } from '../transport/nats/nats-server.strategy.js';
import { ConsensusLifecycle } from '../consensus/consensus-lifecycle.js';
import { MembershipReconciler } from '../consensus/membership/membership-reconciler.js';
import { LocalNodeInfo, type NodeLifecycleState } from '../common/local-node-info.js';
import { LifecycleHooks, type LifecycleHook } from '../common/lifecycle-hooks.js';
import { waitForPromiseOrTimeout } from '../common/wait-at-most.js';
import { systemClock } from '@metad/client';
import { NODE_CONFIGURATION_TOKEN, LOGGER } from '../common/tokens.js';
import { STOP_SIGNALS } from './stop-signals.js';

const drainTimeoutMs = 10_000;
/**
 * Time limit for a graceful shutdown, even if a component hangs. It is below the time after which
 * service managers kill a process.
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

/** The URLs on which the node serves the HTTP API and the health probes. */
interface ListenUrls {
  readonly http: string;
  readonly probes: string;
}

/**
 * Starts, drains and stops the node. Startup recovers the log, joins the cluster and begins to
 * serve. Shutdown stops accepting work, transfers leaderships, finishes in-flight requests and
 * flushes the projections. A second signal exits at once.
 */
@Injectable()
export class NodeLifecycle {
  /** The signal that has stopped the node, if any. */
  signal: NodeJS.Signals | undefined;
  private stopRequested!: (reason: string) => void;
  private readonly stopReason: Promise<string>;
  private draining: Promise<void> | null = null;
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

  /**
   * Transfers this node's leaderships and unsubscribes from the shared subjects, so that it can be
   * stopped without affecting clients. The node stays drained until `undrain` or a restart. Throws
   * RULE_VIOLATED if no other node can take over, or if the node is starting or stopping.
   */
  async drain(): Promise<void> {
    if (this.state === 'drained') return;
    if (this.state === 'starting' || this.state === 'stopping') {
      throw ruleViolated('node-serving', `a node that is ${this.state} cannot be drained`);
    }
    this.draining ??= this.retire().finally(() => (this.draining = null));
    await this.draining;
    if (this.state !== 'draining') return;
    if (this.consensus.countLedPartitions() === 0) {
      this.nodeInfo.state = 'drained';
      return;
    }
    this.undrain();
    const message =
      'cannot drain: no other node can take over the partitions that this node leads, so it goes on serving';
    throw ruleViolated('drain-needs-successor', message);
  }

  /**
   * Lets a drained node lead partitions and accept requests again. Does nothing in other states.
   */
  undrain(): void {
    if (this.state !== 'draining' && this.state !== 'drained') return;
    this.consensus.undrain();
    this.strategy.openShared();
    this.nodeInfo.state = 'serving';
    this.logger.info('undrained');
  }

  /** Stops the node after a fatal error. */
  fail(error: Error): void {
    this.logger.fatal({ err: error }, 'stopping this node after a fatal error');
    this.exitCode = 1;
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
    const atOnce = reason === 'fault' || this.state === 'starting';
    this.nodeInfo.state = 'stopping';
    this.logger.info({ reason }, 'stopping');
    if (!atOnce) for (const hook of this.hooks.all) await hook.beforeDrain?.();
    const stopping = this.stop(atOnce);
    await waitForPromiseOrTimeout(reason === 'fault' ? failedStopMsMax : stopMsMax, stopping);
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
    // Drain this node when it is being removed from the cluster. Leaders stop replicating to a
    // removed node, so client requests to it would stall.
    this.membership.onLeaving(() => {
      this.drain().catch((error: unknown) =>
        this.logger.debug({ err: error }, 'this node is leaving the cluster but cannot drain yet'),
      );
    });
    // A request that follows the `ready` line must find this node's subscriptions at the broker.
    await this.untilInQueueGroup();
    await this.natsConnectionMonitor.waitForBroker();
    if (this.isStopping) return;
    // Log the `ready` line regardless of the configured log level, because the programs that launch
    // a node wait for that line.
    this.logger.child({}, { level: 'info' }).info({ ...listens, members, partitions }, 'ready');
  }

  private async stop(atOnce: boolean): Promise<void> {
    if (!atOnce) {
      await (this.draining ??= this.retire());
      await this.eachHook((hook) => hook.flush?.(hookTimeoutMs));
    }
    await this.eachHook((hook) => hook.stop(atOnce ? 0 : hookTimeoutMs));
    await this.strategy.close();
    await this.consensus.stop();
  }

  /**
   * Stops accepting new requests, transfers leaderships and waits for in-flight requests to finish.
   */
  private async retire(): Promise<void> {
    if (this.state !== 'stopping') this.nodeInfo.state = 'draining';
    const startedAt = systemClock.monotonic();
    await this.strategy.closeShared();
    await this.consensus.drain(drainTimeoutMs);
    await this.untilAnswered();
    const ms = Math.round(systemClock.monotonic() - startedAt);
    this.logger.info({ ms, leads: this.consensus.countLedPartitions() }, 'drained');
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
    const giveUpAt = systemClock.monotonic() + queueGroupWaitMs;
    while (!this.strategy.groups.hasJoined && systemClock.monotonic() < giveUpAt) {
      await delay(systemClock, pendingPollMs);
    }
  }

  private async untilAnswered(): Promise<void> {
    const giveUpAt = systemClock.monotonic() + drainTimeoutMs;
    while (this.strategy.pending() > 0 && systemClock.monotonic() < giveUpAt) {
      await delay(systemClock, pendingPollMs);
    }
  }

  /**
   * Subscribes to the NATS subjects of a partition's leader when this node starts to serve as that
   * leader, and unsubscribes when it stops.
   */
  private follow(): void {
    this.consensus.onServing((partition: PartitionId, serving: boolean) => {
      if (serving) this.strategy.openLeader(partition);
      else this.strategy.closeLeader(partition);
      if (serving && this.state === 'drained')
        systemClock.after(neededAfterMs, () => this.undrainIfNeeded());
    });
  }

  /**
   * Returns a drained node to service if it still leads a partition. A drained node gives up its
   * leaderships, so a remaining one suggests that no other node is available to take over.
   */
  private undrainIfNeeded(): void {
    if (this.state === 'drained' && this.consensus.countLedPartitions() > 0) this.undrain();
  }

  private get isStopping(): boolean {
    return this.state === 'stopping';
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
