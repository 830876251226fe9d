import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { delay, type PartitionId } from '@metad/foundation';
import type { Configuration } from '../config/configuration.js';
import type { Logger } from '../common/logger.js';
import { NatsHealth } from '../transport/nats/nats-connection.js';
import { NatsServerStrategy } from '../transport/nats/nats-server.strategy.js';
import { ConsensusStage } from '../consensus/consensus-stage.js';
import { Membership } from '../consensus/membership/membership.js';
import { NodeFacts, type NodeState } from '../common/node-facts.js';
import { Stages, type Stage } from '../common/stages.js';
import { within } from '../common/within.js';
import { systemClock } from '@metad/client';
import { CONFIGURATION, LOGGER } from '../common/tokens.js';

const drainTimeoutMs = 10_000;
/** Whatever hangs: below what service managers wait before they kill. */
const stopMsMax = 25_000;
/** For the stages of a node that has failed: what they leave undone is done at the next start. */
const failedStopMsMax = 300;
const stageTimeoutMs = 5_000;
/** A stage that keeps to its time is not cut short. */
const stageGraceMs = 1_000;
const pendingPollMs = 20;
const neededAfterMs = 3_000;

/** Where, as URLs. */
interface Listens {
  readonly http: string;
  readonly probes: string;
}

/**
 * Start: recover → join → serve. Drain: stop taking new work, give leadership away, finish what is
 * in flight, flush projections, leave. A second signal stops at once.
 */
@Injectable()
export class Lifecycle {
  private stopRequested!: (reason: string) => void;
  private readonly stopReason: Promise<string>;
  private draining: Promise<void> | null = null;
  private exitCode = 0;
  private readonly shutters: (() => void)[] = [];

  constructor(
    @Inject(CONFIGURATION) private readonly configuration: Configuration,
    private readonly consensus: ConsensusStage,
    private readonly natsHealth: NatsHealth,
    @Inject(LOGGER) private readonly logger: Logger,
    private readonly facts: NodeFacts,
    private readonly stages: Stages,
    private readonly strategy: NatsServerStrategy,
    private readonly membership: Membership,
  ) {
    this.stopReason = new Promise((resolve) => (this.stopRequested = resolve));
  }

  /** `shut` closes a door in the very turn in which the node fails; it must not throw. */
  onFailure(shut: () => void): void {
    this.shutters.push(shut);
  }

  get state(): NodeState {
    return this.facts.state;
  }

  /**
   * Gives leadership away and leaves the subjects that any node answers, so that the node can be
   * stopped without anybody noticing. Lasts until `undrain` or the next start. Throws RULE_VIOLATED
   * when nobody could take over, or when the node does not serve.
   */
  async drain(): Promise<void> {
    if (this.state === 'drained') return;
    if (this.state === 'starting' || this.state === 'stopping') {
      throw ruleViolated('node-serving', `a node that is ${this.state} cannot be drained`);
    }
    this.draining ??= this.retire().finally(() => (this.draining = null));
    await this.draining;
    if (this.state !== 'draining') return;
    if (this.consensus.leads() === 0) {
      this.facts.state = 'drained';
      return;
    }
    this.undrain();
    const message = 'no other node can take over what this one leads: it goes on serving';
    throw ruleViolated('drain-needs-successor', message);
  }

  /** Lets a drained node lead and answer again. Without effect on any other. */
  undrain(): void {
    if (this.state !== 'draining' && this.state !== 'drained') return;
    this.consensus.undrain();
    this.strategy.openShared();
    this.facts.state = 'serving';
    this.logger.info('undrained');
  }

  /** Stops the node for a reason it cannot go on with. */
  fail(error: Error): void {
    this.logger.fatal({ err: error }, 'this node can no longer keep its promises and stops');
    this.exitCode = 1;
    for (const shut of this.shutters) shut();
    this.stopRequested('fault');
  }

  /** Starts, serves, and resolves with the exit code once everything has stopped. */
  async untilStopped(listens: Listens): Promise<number> {
    this.listenToSignals();
    void this.natsHealth.follow();
    this.follow();
    this.strategy.openAdmin();
    const starting = this.start(listens).catch((error: unknown) =>
      this.fail(error instanceof Error ? error : new Error(String(error))),
    );
    const reason = await this.stopReason;
    const atOnce = reason === 'fault' || this.state === 'starting';
    this.facts.state = 'stopping';
    this.logger.info({ reason }, 'stopping');
    const stopping = this.stop(atOnce);
    await within(reason === 'fault' ? failedStopMsMax : stopMsMax, stopping);
    await within(100, starting);
    return this.exitCode;
  }

  private async start(listens: Listens): Promise<void> {
    const { members, partitions } = this.configuration;
    await this.consensus.start();
    for (const stage of this.stages.all) {
      if (this.isStopping) return;
      await stage.start?.();
      this.logger.debug({ stage: stage.name }, 'stage started');
    }
    await this.consensus.untilServing();
    if (this.isStopping) return;
    this.strategy.openShared();
    this.facts.state = 'serving';
    // Whoever asks it while it goes would wait for leaders that it no longer hears of.
    this.membership.onLeaving(() => {
      this.drain().catch((error: unknown) => this.logger.debug({ err: error }, 'cannot leave yet'));
    });
    // At whatever level: whoever starts a node waits for this line.
    this.logger.child({}, { level: 'info' }).info({ ...listens, members, partitions }, 'ready');
  }

  private async stop(atOnce: boolean): Promise<void> {
    if (!atOnce) {
      await (this.draining ??= this.retire());
      await this.eachStage((stage) => stage.flush?.(stageTimeoutMs));
    }
    await this.eachStage((stage) => stage.stop(atOnce ? 0 : stageTimeoutMs));
    await this.strategy.close();
    await this.consensus.stop();
  }

  /** Nobody new asks, others lead, and what was asked before is answered. */
  private async retire(): Promise<void> {
    if (this.state !== 'stopping') this.facts.state = 'draining';
    const startedAt = systemClock.monotonic();
    await this.strategy.closeShared();
    await this.consensus.drain(drainTimeoutMs);
    await this.untilAnswered();
    const ms = Math.round(systemClock.monotonic() - startedAt);
    this.logger.info({ ms, leads: this.consensus.leads() }, 'drained');
  }

  /**
   * In the reverse of their order. One that fails or hangs, as with a database that no longer
   * answers, must not keep the others from their turn: what it leaves is done at the next start.
   */
  private async eachStage(act: (stage: Stage) => Promise<void> | undefined): Promise<void> {
    for (const stage of [...this.stages.all].reverse()) {
      try {
        await within(stageTimeoutMs + stageGraceMs, act(stage) ?? Promise.resolve());
      } catch (error) {
        this.logger.warn({ stage: stage.name, err: error }, 'a stage did not stop cleanly');
      }
    }
  }

  private async untilAnswered(): Promise<void> {
    const giveUpAt = systemClock.monotonic() + drainTimeoutMs;
    while (this.strategy.pending() > 0 && systemClock.monotonic() < giveUpAt) {
      await delay(systemClock, pendingPollMs);
    }
  }

  /** A leader answers on its partition's own subjects exactly while it serves. */
  private follow(): void {
    this.consensus.onServing((partition: PartitionId, serving: boolean) => {
      if (serving) this.strategy.openLeader(partition);
      else this.strategy.closeLeader(partition);
      if (serving && this.state === 'drained') systemClock.after(neededAfterMs, () => this.help());
    });
  }

  /** A drained node that still leads has found no successor: whoever served then may be gone. */
  private help(): void {
    if (this.state === 'drained' && this.consensus.leads() > 0) this.undrain();
  }

  private get isStopping(): boolean {
    return this.state === 'stopping';
  }

  private listenToSignals(): void {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) {
      process.on(signal, () => {
        if (this.isStopping) process.exit(130);
        this.stopRequested(signal);
      });
    }
  }
}

const ruleViolated = (rule: string, message: string): MetadError =>
  new MetadError('RULE_VIOLATED', message, { rule });
