import { Inject, Injectable } from '@nestjs/common';
import { LOWEST_SERVED_LEVEL, SYSTEM_PARTITION } from '@metad/contract';
import { delay, PeriodicTask, type Clock } from '@metad/foundation';
import { desiredReplicas, isClusterPaused, type SystemState } from '@metad/state-machine';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { NatsConnectionMonitor } from '../../transport/nats/nats-connection-monitor.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import type { NodeVersionReport } from './feature-level-raiser.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';

const roundMs = 200;
const askMs = 1_000;
const MANUAL = '"Clusters below level 11" in docs/operations/upgrading.md';

/** The reports of the other members, with null for those that do not answer. */
type Reports = ReadonlyMap<string, NodeVersionReport | null>;

/**
 * Brings a cluster whose feature level is below `LOWEST_SERVED_LEVEL` up to that level. Until then
 * `PartitionDirectory` stays unknown, so the node decides no request.
 *
 * The raise cannot be undone, so it does not happen while a member runs an earlier release. It needs
 * only a majority, because a dead member must not strand the cluster. A member that returns with a
 * release that lacks the new level stops when it meets that level.
 */
@Injectable()
@RunsInBackground()
export class LevelFloor implements BackgroundTask {
  private readonly rounds: PeriodicTask;
  private isStopped = false;
  private lacksOnlyMajority = false;
  private isRecovering = false;

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly peers: PeerAdminClient,
    private readonly connection: NatsConnectionMonitor,
    private readonly nodeInfo: LocalNodeInfo,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    const onError = (err: unknown): void =>
      logger.warn({ err }, 'failed to raise the feature level; retrying');
    this.rounds = new PeriodicTask(clock, roundMs, () => this.round(), onError);
  }

  start(): void {
    this.rounds.start(0);
  }

  stop(): Promise<void> {
    this.isStopped = true;
    return this.rounds.stop();
  }

  /**
   * Waits while this node could join members of an earlier release below the lowest served level. The
   * node calls this before it starts Raft, where it could win partitions that it would not serve.
   *
   * `readStoredState` replays this node's log of partition 0. If that log has the raise, the other
   * members are merely behind, and may need this node to catch up.
   */
  async waitForEarlierReleases(readStoredState: () => Promise<SystemState | null>): Promise<void> {
    let reports = await this.describeOthers();
    if (reports.size === 0 || isRaised(reports)) return;
    const stored = await readStoredState();
    if (stored !== null && stored.featureLevel >= LOWEST_SERVED_LEVEL) return;
    while (!this.isStopped && !isRaised(reports)) {
      const earlier = findEarlierReleases(reports);
      this.lacksOnlyMajority = earlier === undefined;
      const reason = earlier ?? (stored && findMissingMajority(reports, stored));
      if (!reason || (this.lacksOnlyMajority && this.isRecovering)) break;
      this.reportWaiting(reason);
      await delay(this.clock, roundMs);
      reports = await this.describeOthers();
    }
    this.reportWaiting(undefined);
  }

  /**
   * Ends the wait for a majority, which a recovery shows to be lost. Returns false if the node has not
   * waited, or waits for members that do run an earlier release.
   */
  stopWaitingForMajority(): boolean {
    this.isRecovering ||= this.lacksOnlyMajority;
    return this.lacksOnlyMajority;
  }

  private async round(): Promise<void> {
    const state = this.machines.system.state();
    if (state === null) return;
    if (state.featureLevel >= LOWEST_SERVED_LEVEL) {
      this.reportWaiting(undefined);
      void this.rounds.stop();
      return;
    }
    // Only a leader has applied the whole log. Any other node may be replaying past levels.
    const leads = this.consensus.serves(SYSTEM_PARTITION);
    const reports = await this.describeOthers();
    const reason = isRaised(reports) ? undefined : findEarlierReleases(reports);
    this.reportWaiting(reason);
    if (leads && reason === undefined) await this.raise(state);
  }

  private async raise(state: SystemState): Promise<void> {
    const before = state.featureLevel;
    const level = LOWEST_SERVED_LEVEL;
    // A pause refuses the raise unless its entry already has the new level. See `isRaiseDuringPause`.
    const stamp = createLogEntryHeaderFields(this.clock, isClusterPaused(state) ? level : before);
    const knownBy = `metad ${this.nodeInfo.version}`;
    const command = { type: 'RaiseFeatureLevel', level, knownBy } as const;
    const result = await this.consensus.proposeSystem(stamp, command);
    if (result.accepted && result.changed)
      this.logger.warn(
        { before, featureLevel: level },
        `the feature level was raised, which changes what some writes do; see ${MANUAL}`,
      );
  }

  private async describeOthers(): Promise<Reports> {
    const members = Object.keys(this.machines.members?.disks ?? {}).sort();
    const others = members.filter((node) => node !== this.nodeInfo.node);
    return new Map(
      await Promise.all(others.map(async (node) => [node, await this.describe(node)] as const)),
    );
  }

  /** An outage of the broker must not be mistaken for a member that has stopped. */
  private describe(node: string): Promise<NodeVersionReport | null> {
    return this.connection.retryAcrossOutages(() =>
      this.peers.askOrNull<NodeVersionReport>(node, 'node', 'describe', {}, askMs),
    );
  }

  private reportWaiting(reason: string | undefined): void {
    if (reason !== undefined && reason !== this.nodeInfo.waitingReason)
      this.logger.warn({ reason }, 'waiting for members that may run an earlier release');
    this.nodeInfo.waitingReason = reason;
  }
}

const isRaised = (reports: Reports): boolean =>
  [...reports.values()].some((one) => (one?.featureLevel ?? 0) >= LOWEST_SERVED_LEVEL);

const runsThisRelease = (report: NodeVersionReport | null): boolean =>
  (report?.lowestLevel ?? 1) >= LOWEST_SERVED_LEVEL;

/** Returns the reason to wait for the members that run an earlier release, or undefined if there are none. */
function findEarlierReleases(reports: Reports): string | undefined {
  const earlier = [...reports].flatMap(([node, one]) => (runsBelowServedLevel(one) ? node : []));
  if (earlier.length === 0) return undefined;
  const canRaise = [...reports.values()].every(
    (one) => one === null || one.knownLevel >= LOWEST_SERVED_LEVEL,
  );
  const step = canRaise
    ? 'Start this node with the earlier release, run "metactl cluster level --raise", and upgrade again'
    : 'To upgrade, make a backup with the earlier release, stop all nodes, and start them with this ' +
      'release. To go back, start this node with the earlier release';
  return (
    `an earlier release runs on ${earlier.join(', ')} below feature level ${LOWEST_SERVED_LEVEL}, ` +
    `which this release does not serve. ${step}. The new level changes what some writes do, so ` +
    `first read ${MANUAL}`
  );
}

/**
 * Returns the reason to wait while too few members run this release to raise the level. The others
 * could start with an earlier release, and would then take this node into their cluster.
 *
 * A majority of the members is enough too, because the desired voters differ from the actual ones
 * during a change of the members.
 */
function findMissingMajority(reports: Reports, stored: SystemState): string | undefined {
  const missing = [...reports].flatMap(([node, one]) => (runsThisRelease(one) ? [] : node));
  const { voters } = desiredReplicas(stored, SYSTEM_PARTITION);
  const missingVoters = voters.filter((node) => missing.includes(node));
  if (missingVoters.length < voters.length / 2 || missing.length < (reports.size + 1) / 2)
    return undefined;
  return (
    `this node's data is at feature level ${stored.featureLevel}, which this release raises to ${LOWEST_SERVED_LEVEL} ` +
    `once a majority runs it, and it is not yet running on ${missing.join(', ')}. The new level ` +
    `changes what some writes do, so first read ${MANUAL}`
  );
}

/** A member that is starting does not know the cluster's level yet, but cannot exceed its own. */
function runsBelowServedLevel(report: NodeVersionReport | null): boolean {
  if (report === null || runsThisRelease(report)) return false;
  return (report.featureLevel ?? report.knownLevel) < LOWEST_SERVED_LEVEL;
}
