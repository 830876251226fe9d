import { Inject, Injectable } from '@nestjs/common';
import { MetadError, SYSTEM_PARTITION } from '@metad/contract';
import { delay, type Clock, type PartitionId } from '@metad/foundation';
import { diskIdsOfMembers } from '@metad/state-machine';
import { joinCluster } from '@metad/raft';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { NatsConnectionMonitor } from '../../transport/nats/nats-connection-monitor.js';
import { BackgroundTasks } from '../background-tasks.js';
import { catchUpTimeoutMs } from '../catch-up-timeout.js';
import { ConsensusService } from '../consensus.service.js';
import { FieldHistoryTracer } from '../kinds/field-history-tracer.js';
import { LocalReplicas } from './local-replicas.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { FoundingGuard } from '../joining/founding-guard.js';
import { LevelFloor } from '../feature-level/level-floor.js';
import { PeerHandshake } from '../joining/peer-handshake.js';
import { RulesAgreement } from '../rules/rules-agreement.js';
import { replayRetainedSystemState } from '../rules/replay-retained-log.js';
import { RulesChangeGuard } from '../rules/rules-change-guard.js';

const pollMs = 50;
/**
 * Maximum number of partitions that catch up concurrently at startup. Thousands at once would only
 * delay each other.
 */
const catchUpsMax = 64;

/**
 * Starts and stops consensus on this node. At startup it joins the cluster, opens the replicas
 * that are placed on this node, and starts the background tasks.
 */
@Injectable()
export class ConsensusLifecycle {
  /** Resolves when the latest member list has been saved to disk. */
  private saving: Promise<void> = Promise.resolve();
  private hasOpenedReplicas = false;
  private isStopped = false;

  constructor(
    private readonly raft: RaftNodeResources,
    private readonly consensus: ConsensusService,
    private readonly directory: PartitionDirectory,
    private readonly machines: PartitionStateMachines,
    private readonly replicas: LocalReplicas,
    private readonly handshake: PeerHandshake,
    private readonly foundingGuard: FoundingGuard,
    private readonly levelFloor: LevelFloor,
    private readonly nodeInfo: LocalNodeInfo,
    private readonly rulesAgreement: RulesAgreement,
    private readonly rulesChangeGuard: RulesChangeGuard,
    private readonly fieldHistoryTracer: FieldHistoryTracer,
    private readonly backgroundTasks: BackgroundTasks,
    private readonly natsConnectionMonitor: NatsConnectionMonitor,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  onServing(listener: (partition: PartitionId, serving: boolean) => void): void {
    this.raft.node.onLeaderChange(({ partition, serving }) => listener(partition, serving));
  }

  async start(): Promise<void> {
    const {
      raft,
      directory,
      handshake,
      replicas,
      rulesAgreement: rules,
      natsConnectionMonitor,
    } = this;
    raft.node.onLeaderChange(({ partition, term, leader, serving }) =>
      this.logger.debug({ partition, term, leader, serving }, 'leadership changed'),
    );
    this.foundingGuard.start();
    const { members: list, began } = await joinCluster({
      hello: handshake.hello(),
      identity: raft.disk,
      // A node that mistook an outage for the absence of peers could create a second cluster.
      ask: (peer) => natsConnectionMonitor.retryAcrossOutages(() => handshake.greet(peer)),
      findServingNode: () =>
        natsConnectionMonitor.retryAcrossOutages(() => handshake.findServingNode()),
      foundingObstacle: () => this.foundingGuard.obstacle,
      clock: this.clock,
      onWaiting: (reason) => {
        this.nodeInfo.waitingReason = reason;
        this.logger.warn({ reason }, 'waiting to join the cluster');
      },
    });
    this.foundingGuard.stop();
    this.nodeInfo.waitingReason = undefined;
    if (this.isStopped) return;
    this.machines.recordMembers(list);
    await this.levelFloor.waitForEarlierReleases(() =>
      replayRetainedSystemState(raft, this.machines.levels),
    );
    if (this.isStopped) return;
    const hasNewRules = await this.rulesChangeGuard.check();
    if (this.isStopped) return;
    // New rules must neither apply entries nor help to commit any before the cluster agrees on them.
    // Otherwise the old rules could acknowledge entries that no node has checked.
    await raft.node.start(hasNewRules ? [SYSTEM_PARTITION] : undefined);
    if (this.isStopped) return;
    directory.onChange(({ incarnation, former = [], forgotten = {}, ...state }) => {
      const asOf = this.machines.system.appliedIndex();
      const list = { disks: diskIdsOfMembers(state), asOf, incarnation, former };
      this.saving = this.saving.then(async () => {
        await raft.disk.remember(list, Object.values(forgotten));
        replicas.reconcile();
      });
    });
    await replicas.open(SYSTEM_PARTITION, began ?? list);
    this.hasOpenedReplicas = true;
    // Save the member list to disk only after the system partition's log has been created. A new
    // node that restarts earlier then finds no list, and repeats the join handshake as it must.
    if (raft.disk.members === null) await raft.disk.remember(list);
    rules.onAgreed(() => {
      const activated = this.rulesChangeGuard.activate();
      this.saving = Promise.all([this.saving, activated]).then(() => replicas.reconcile());
    });
    this.backgroundTasks.start();
    // A rebuild that resumes at startup creates its `_as_of` function from the history known then.
    await this.fieldHistoryTracer.trace();
  }

  /** Opens the replicas of a node that has kept them closed only because a majority is missing. */
  async openForRecovery(): Promise<void> {
    if (this.levelFloor.stopWaitingForMajority())
      await this.pollUntil(() => this.hasOpenedReplicas);
  }

  /**
   * Resolves when this node is ready to serve: the partition map is known, which implies a feature
   * level that this release serves, and every replica that the node needs is open, has a leader and
   * has applied all previously acknowledged entries. A rolling restart waits for this before it stops
   * the next node. Otherwise, commands would stall until this node had caught up.
   */
  async waitUntilServing(): Promise<void> {
    const { directory, raft, replicas, rulesAgreement: rules } = this;
    const hasLeader = (partition: PartitionId): boolean =>
      !replicas.isRequired(partition) || raft.node.leaderOf(partition) !== null;
    await this.pollUntil(() => directory.known);
    // Catch up with the system partition first, because replicas may have moved while this node was
    // down.
    await this.waitUntilCaughtUp(SYSTEM_PARTITION);
    await this.pollUntil(() => rules.mayDecide && directory.map().partitions().every(hasLeader));
    await this.saving;
    if (this.isStopped) return;
    // Catch up with the system partition again, because a kind may have been declared in the
    // meantime.
    const waiting = [SYSTEM_PARTITION, ...directory.map().partitions()].values();
    const catchUp = async (): Promise<void> => {
      for (const partition of waiting) await this.waitUntilCaughtUp(partition);
    };
    await Promise.all(Array.from({ length: catchUpsMax }, catchUp));
    // Catching up may have installed a snapshot, which skips declarations.
    await this.fieldHistoryTracer.trace();
  }

  private async pollUntil(isDone: () => boolean): Promise<void> {
    while (!this.isStopped && !isDone()) await delay(this.clock, pollMs);
  }

  /**
   * Waits until the replica has caught up or is no longer needed. Does not wait for a corrupt or
   * stopped replica, which the readiness check reports instead.
   */
  private async waitUntilCaughtUp(partition: PartitionId): Promise<void> {
    const { raft, consensus } = this;
    while (!this.isStopped && this.replicas.isRequired(partition)) {
      const state = raft.node.status(partition)?.state;
      if (state === undefined || state === 'corrupt' || state === 'stopped') return;
      try {
        await consensus.linearize(partition, catchUpTimeoutMs);
        return;
      } catch (error) {
        if (!(error instanceof MetadError)) throw error;
        await delay(this.clock, pollMs);
      }
    }
  }

  /**
   * Transfers this node's Raft leaderships to other nodes where possible. The node does not seek
   * leadership again until `undrain` is called.
   */
  drain(timeoutMs: number, isFaulty: boolean): Promise<void> {
    return this.raft.node.drain(timeoutMs, isFaulty);
  }

  undrain(): void {
    this.raft.node.undrain();
  }

  /** Returns the number of partitions that this node leads. */
  countLedPartitions(): number {
    return this.raft.node.stats().leaders;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    this.foundingGuard.stop();
    this.backgroundTasks.stop();
    this.replicas.stop();
    await this.raft.close();
  }
}
