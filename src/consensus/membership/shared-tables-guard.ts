import { Inject, Injectable } from '@nestjs/common';
import { SYSTEM_PARTITION } from '@metad/contract';
import { FatalErrorReporter } from '../../common/fatal-error-reporter.js';
import { NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { ConsensusService } from '../consensus.service.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { ownTablesError } from '../joining/peer-handshake.js';

const catchUpMs = 1_000;

/**
 * Stops a node that has its own SQL tables in a cluster with a replication factor. Such tables would
 * lack the partitions that the node does not hold.
 */
@Injectable()
export class SharedTablesGuard {
  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly fatalErrors: FatalErrorReporter,
  ) {}

  async check(): Promise<void> {
    const hasFactor = (): boolean => this.machines.system.state()?.placement !== undefined;
    if (this.configuration.tables !== 'own' || !hasFactor()) return;
    // A starting node may be replaying a replication factor that the cluster no longer has.
    await this.consensus.linearize(SYSTEM_PARTITION, catchUpMs);
    if (hasFactor()) this.fatalErrors.report(ownTablesError(this.configuration.node));
  }
}
