import { Inject, Injectable } from '@nestjs/common';
import {
  LOWEST_SERVED_LEVEL,
  MetadError,
  SYSTEM_PARTITION,
  type FeatureLevelRaiseResult,
} from '@metad/contract';
import { newestBackupTime } from '@metad/state-machine';
import { invariant, PeriodicTask, type Clock } from '@metad/foundation';
import type { Logger } from '../../common/logger.js';
import {
  CLOCK,
  LOGGER,
  NODE_CONFIGURATION_TOKEN,
  SERVER_VERSION_TOKEN,
} from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';

const roundMs = 60_000;
const askMs = 1_000;
/** How long all members must have supported a feature level before it is raised automatically. */
const knownMsMin = 24 * 3_600_000;

/**
 * The feature level is raised automatically only if the newest backup is at most this old. A backup
 * is required because the feature level can never be lowered.
 */
const backupMsMax = 24 * 3_600_000;

/** The version and feature levels that a node reports in `node.describe`. */
export interface NodeVersionReport {
  readonly version: string;
  /** The highest feature level that the node's binary supports. */
  readonly knownLevel: number;
  /** The lowest feature level at which the node's binary serves. Releases up to 0.10 omit it, and `LevelFloor` waits for them. */
  readonly lowestLevel?: number;
  /** The cluster's active feature level as the node knows it, or null until the node has joined. */
  readonly featureLevel: number | null;
}

interface AskedMember {
  readonly node: string;
  /** The member's reply, or null if it did not answer. */
  readonly told: NodeVersionReport | null;
}

/** Raises the cluster's feature level once the binaries of all members support the new level. */
@Injectable()
@RunsInBackground()
export class FeatureLevelRaiser implements BackgroundTask {
  /**
   * The periodic task that raises the feature level. It runs only if automatic raises are enabled.
   */
  private readonly rounds: PeriodicTask;
  /**
   * For each feature level, the time at which this node, as the system partition's leader, first
   * saw that all members support that level.
   */
  private readonly knownSince = new Map<number, number>();

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN)
    private readonly configuration: Pick<Configuration, 'node' | 'levelRaise'>,
    @Inject(SERVER_VERSION_TOKEN) private readonly version: string,
    @Inject(ConsensusService)
    private readonly consensus: Pick<ConsensusService, 'serves' | 'proposeSystem'>,
    @Inject(PartitionStateMachines)
    private readonly machines: Pick<PartitionStateMachines, 'system'>,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.rounds = new PeriodicTask(
      clock,
      roundMs,
      () => this.round(),
      (error) => logger.info({ err: error }, 'the feature level cannot be raised yet'),
    );
  }

  start(): void {
    if (this.configuration.levelRaise === 'auto') this.rounds.start();
  }

  stop(): Promise<void> {
    return this.rounds.stop();
  }

  own(): NodeVersionReport {
    const { version, machines } = this;
    const { system } = machines;
    const featureLevel = system.state()?.featureLevel ?? null;
    return {
      version,
      knownLevel: system.levels.length,
      lowestLevel: LOWEST_SERVED_LEVEL,
      featureLevel,
    };
  }

  /**
   * Raises the cluster's feature level. The target is the highest level that any member's binary
   * supports, and every member must support it. Otherwise, throws RULE_VIOLATED and names the
   * members that do not support the level or do not reply. Runs on the system partition's leader.
   */
  async raise(dryRun: boolean): Promise<FeatureLevelRaiseResult> {
    const members = await this.askAll();
    return this.raiseTo(Math.max(...members.map(levelOf)), members, dryRun);
  }

  private async round(): Promise<void> {
    const { consensus, clock, knownSince } = this;
    if (!consensus.serves(SYSTEM_PARTITION)) {
      knownSince.clear();
      return;
    }
    const members = await this.askAll();
    // The feature level is raised automatically once all members have supported it for 24 hours.
    // Ignore unreachable nodes here, so that restarting a node does not reset that period. An
    // unreachable node still prevents the level from being raised.
    const answers = members.flatMap(({ told }) => (told === null ? [] : [told.knownLevel]));
    const known = Math.min(this.own().knownLevel, ...answers);
    const now = clock.monotonic();
    for (const level of knownSince.keys()) if (level > known) knownSince.delete(level);
    for (let level = 1; level <= known; level += 1) {
      if (!knownSince.has(level)) knownSince.set(level, now);
    }
    const due = [...knownSince].filter(([, since]) => now - since >= knownMsMin);
    const level = Math.max(0, ...due.map(([each]) => each));
    if (level > (this.own().featureLevel ?? level)) this.mustBeBackedUp(level);
    await this.raiseTo(level, members, false);
  }

  private mustBeBackedUp(level: number): void {
    const { machines, clock } = this;
    const until = newestBackupTime(machines.system.state()) ?? 0;
    if (clock.now() - until <= backupMsMax) return;
    const message = `raising the feature level to ${level} requires a backup from the last 24 hours`;
    throw new MetadError('RULE_VIOLATED', `${message}; run: metactl backup create`);
  }

  private async raiseTo(
    level: number,
    members: readonly AskedMember[],
    dryRun: boolean,
  ): Promise<FeatureLevelRaiseResult> {
    const { consensus, machines, clock, logger, version } = this;
    const before = machines.system.state()?.featureLevel;
    invariant(before !== undefined, 'the leader of partition 0 knows its cluster');
    if (level <= before) return { outcome: 'unchanged', before, featureLevel: before, brings: [] };
    mustAllKnow(level, members);
    if (!dryRun) {
      const command = { type: 'RaiseFeatureLevel', level, knownBy: `metad ${version}` } as const;
      const result = await consensus.proposeSystem(
        createLogEntryHeaderFields(clock, before),
        command,
      );
      if (!result.accepted) {
        throw new MetadError('RULE_VIOLATED', result.message, { rule: result.rule });
      }
      logger.info({ before, featureLevel: level }, 'the feature level was raised');
    }
    const brings = machines.system.levels.slice(before, level);
    return { outcome: 'raised', before, featureLevel: level, brings };
  }

  private askAll(): Promise<readonly AskedMember[]> {
    const { configuration, machines, peers } = this;
    const members = machines.system.state()?.members ?? [];
    // Skip members that have not joined yet. Their feature level is checked when they join.
    const present = members.filter(({ disk }) => disk !== null);
    const asked = present.map(async ({ node }) => ({
      node,
      told:
        node === configuration.node
          ? this.own()
          : await peers.askOrNull<NodeVersionReport>(node, 'node', 'describe', {}, askMs),
    }));
    return Promise.all(asked);
  }
}

const levelOf = ({ told }: AskedMember): number => told?.knownLevel ?? 0;

function mustAllKnow(level: number, members: readonly AskedMember[]): void {
  const silent = members.filter(({ told }) => told === null).map(({ node }) => node);
  const older = members.filter(({ told }) => told !== null && told.knownLevel < level);
  if (silent.length + older.length === 0) return;
  const reasons = [
    ...older.map(({ node, told }) => `${node} (metad ${told?.version}) does not support it`),
    ...silent.map((node) => `${node} does not answer`),
  ];
  const message = `cannot raise the feature level to ${level}: ${reasons.join(', ')}`;
  const unaware = older.map(({ node }) => node);
  throw new MetadError('RULE_VIOLATED', message, {
    rule: 'members-know-level',
    featureLevel: level,
    unaware,
    silent,
  });
}
