import { randomBytes } from 'node:crypto';
import { Inject, Injectable } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import { findLayoutError, SYSTEM_PARTITION } from '@metad/contract';
import { NEW_CLUSTER_PARTITIONS_MAX, type Configuration } from '@metad/settings/configuration.js';
import { FatalErrorReporter } from '../../common/fatal-error-reporter.js';
import type { Logger } from '../../common/logger.js';
import {
  FEATURE_LEVELS,
  type ClusterBootstrapConfig,
  type SystemCommand,
} from '@metad/state-machine';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { CLOCK, NODE_CONFIGURATION_TOKEN, LOGGER } from '../../common/tokens.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PeerHandshake } from './peer-handshake.js';
import { configuredLayout } from './configured-layout.js';

const roundMs = 200;

/**
 * Writes the `InitCluster` entry to the system partition when a new cluster starts. Any leader of
 * that partition may propose the entry. Duplicates are harmless, because the state machine accepts
 * only the first one.
 */
@Injectable()
@RunsInBackground()
export class ClusterBootstrapper implements BackgroundTask {
  /**
   * The periodic task that tries to bootstrap the cluster, until the system partition is
   * initialized.
   */
  private readonly rounds: PeriodicTask;
  private isProposing = false;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    @Inject(RaftNodeResources) private readonly raft: Pick<RaftNodeResources, 'disk'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
    private readonly fatalErrors: FatalErrorReporter,
    @Inject(PeerHandshake) private readonly handshake: Pick<PeerHandshake, 'hello' | 'greetAll'>,
  ) {
    this.rounds = new PeriodicTask(clock, roundMs, () => this.round());
  }

  start(): void {
    this.rounds.start(0);
  }

  stop(): Promise<void> {
    return this.rounds.stop();
  }

  private round(): void {
    if (this.machines.system.state() !== null) void this.rounds.stop();
    else void this.propose();
  }

  private async propose(): Promise<void> {
    const disks = this.raft.disk.members?.disks;
    if (this.isProposing || disks === undefined || !this.consensus.serves(SYSTEM_PARTITION)) return;
    if (this.configuration.partitions > NEW_CLUSTER_PARTITIONS_MAX) {
      const reason = `a new cluster can have at most ${NEW_CLUSTER_PARTITIONS_MAX} partitions`;
      return this.fail(`METAD_PARTITIONS: ${reason}`);
    }
    const layout = configuredLayout(this.configuration);
    const layoutError = findLayoutError(layout);
    if (layoutError !== null) return this.fail(`METAD_GATHERED_NAMESPACES: ${layoutError}`);
    this.isProposing = true;
    try {
      const { cluster: clusterId } = this.configuration;
      this.logger.info({ members: Object.keys(disks), ...layout }, 'bootstrapping a new cluster');
      const incarnation = randomBytes(6).toString('hex');
      const began = { disks, ...layout, ...(await this.placementSettings()) };
      const about = { clusterId, incarnation, began };
      const foundingLevel = FEATURE_LEVELS.length;
      const command: SystemCommand = {
        type: 'InitCluster',
        ...about,
        featureLevel: foundingLevel,
        rules: this.machines.program.fingerprint,
      };
      const stamp = createLogEntryHeaderFields(this.clock, foundingLevel);
      await this.consensus.proposeSystem(stamp, command);
    } catch (error) {
      this.logger.debug({ err: error }, 'failed to initialize partition 0; retrying');
    } finally {
      this.isProposing = false;
    }
  }

  private fail(reason: string): void {
    void this.rounds.stop();
    this.fatalErrors.report(new Error(reason));
  }

  /**
   * Returns the replication factor and the zones of the initial members. A member that does not
   * answer reports its zone later, and replicas then move if necessary.
   */
  private async placementSettings(): Promise<Pick<ClusterBootstrapConfig, 'replicas' | 'zones'>> {
    const { replicas } = this.configuration;
    if (typeof replicas !== 'number') return {};
    const heard = [this.handshake.hello(), ...(await this.handshake.greetAll())];
    const zones = heard.flatMap(({ node, zone }) => (zone ? [[node, zone] as const] : []));
    return { replicas, zones: Object.fromEntries(zones) };
  }
}
