import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import {
  DEFAULT_GATHERED_NAMESPACES,
  formatGatheredNamespaces,
  parseGatheredNamespaces,
  type Layout,
} from '@metad/contract';
import type { Logger } from '../../common/logger.js';
import { LOGGER, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import { DEFAULT_PARTITIONS, type Configuration } from '@metad/settings/configuration.js';
import { PartitionDirectory } from '../state/partition-directory.js';

type LayoutSettings = Pick<Configuration, 'partitions' | 'gatheredNamespaces'>;

/** Returns the layout that a new cluster gets from a node's settings. */
export function configuredLayout({ partitions, gatheredNamespaces }: LayoutSettings): Layout {
  const gathered = parseGatheredNamespaces(gatheredNamespaces ?? DEFAULT_GATHERED_NAMESPACES);
  return { partitions, ...(gathered && { gathered }) };
}

/** What a node's handshake says about the layout of a new cluster. */
export interface Founder {
  readonly node: string;
  /** The gathered namespaces in their canonical text. */
  readonly gathered: string;
}

/**
 * Returns why this node must not found a cluster with `peer`, if there is a reason. The first leader
 * of partition 0 chooses the layout, so founders that disagree would leave it to chance.
 */
export function findLayoutObstacle(own: Founder, peer: Founder): string | undefined {
  if (peer.gathered === own.gathered) return undefined;
  return `METAD_GATHERED_NAMESPACES is '${own.gathered}' on ${own.node} but '${peer.gathered}' on ${peer.node}. Give all initial members the same value`;
}

/** Warns once of the settings that disagree with the stored layout, which takes precedence. */
@Injectable()
export class LayoutWarner implements OnModuleInit {
  private hasCompared = false;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly settings: LayoutSettings,
    @Inject(PartitionDirectory) private readonly directory: Pick<PartitionDirectory, 'onChange'>,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'warn'>,
  ) {}

  onModuleInit(): void {
    this.directory.onChange(({ began }) => {
      if (!this.hasCompared) this.compareWith(began);
      this.hasCompared = true;
    });
  }

  private compareWith(stored: Layout): void {
    const { partitions, gathered } = configuredLayout(this.settings);
    if (partitions !== DEFAULT_PARTITIONS)
      this.compare('METAD_PARTITIONS', '--partitions', `${partitions}`, `${stored.partitions}`);
    if (this.settings.gatheredNamespaces === null) return;
    const [wanted, actual] = [gathered, stored.gathered].map(formatGatheredNamespaces);
    this.compare('METAD_GATHERED_NAMESPACES', '--gather', `'${wanted}'`, `'${actual}'`);
  }

  private compare(variable: string, flag: string, wanted: string, actual: string): void {
    if (wanted === actual) return;
    this.logger.warn(
      `${variable} is ${wanted}, but the cluster keeps its value ${actual}; correct the setting, ` +
        `or change the layout with metad restore ${flag} ${wanted} --keep-history`,
    );
  }
}
