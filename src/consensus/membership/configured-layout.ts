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
import { PartitionDirectory } from '../partition-directory.js';

type LayoutSettings = Pick<Configuration, 'partitions' | 'gatheredNamespaces'>;

/** Returns the layout that a new cluster gets from a node's settings. */
export function configuredLayout({ partitions, gatheredNamespaces }: LayoutSettings): Layout {
  const gathered = parseGatheredNamespaces(gatheredNamespaces ?? DEFAULT_GATHERED_NAMESPACES);
  return { partitions, ...(gathered && { gathered }) };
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
