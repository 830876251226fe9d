import { Injectable } from '@nestjs/common';
import { MetadError, type CommandRequest } from '@metad/contract';
import type { Setting } from '@metad/contract/requests';
import { SET_RECORD_LEVEL } from '@metad/state-machine';
import { partitionId, type PartitionId } from '@metad/foundation';
import { KnownKinds } from '../consensus/known-kinds.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { movedError } from '../consensus/proposal-outcome.js';
import {
  checkCommand,
  checkSetRecord,
  SET_RECORD,
  type CheckedCommand,
  type Routing,
} from '@metad/kinds/rules';

/** A command that is well-formed and knows where it belongs. */
export interface RoutedCommand {
  readonly namespace: string;
  readonly command: string;
  readonly request: CommandRequest;
  readonly partition: PartitionId;
  /** Its steps, one for a plain command, and whether it can add records. */
  readonly checked: CheckedCommand;
}

/** Checks a command's data against its kind and finds the partition of its key. */
@Injectable()
export class CommandRouter {
  constructor(
    private readonly kinds: KnownKinds,
    private readonly directory: PartitionDirectory,
  ) {}

  /**
   * Throws UNKNOWN_COMMAND, INVALID_ARGUMENT, TOO_LARGE, CROSS_PARTITION, and NO_LEADER while the
   * map is unknown.
   */
  route(namespace: string, command: string, request: CommandRequest): RoutedCommand {
    const checked = checkCommand(
      this.kinds.now.registry,
      namespace,
      command,
      request,
      this.partitionOf,
    );
    return { namespace, command, request, partition: partitionId(checked.partition), checked };
  }

  /**
   * The same for `SetRecord`, which comes through administration alone. Throws RULE_VIOLATED below
   * its feature level, and UNKNOWN_KIND.
   */
  routeSetting({ namespace, ...request }: Setting): RoutedCommand {
    const { featureLevel } = this.directory.cluster();
    if (featureLevel < SET_RECORD_LEVEL) {
      const message =
        `records can be set from feature level ${SET_RECORD_LEVEL} on, and the cluster is at ` +
        `${featureLevel}: metactl cluster level --raise`;
      throw new MetadError('RULE_VIOLATED', message, { rule: 'feature-level', featureLevel });
    }
    const { registry } = this.kinds.now;
    const checked = checkSetRecord(registry, namespace, request, this.partitionOf);
    const partition = partitionId(checked.partition);
    return { namespace, command: SET_RECORD, request, partition, checked };
  }

  /** A leader's own subject takes only what its partition owns. */
  mustBelongTo(partition: PartitionId, { partition: owner }: RoutedCommand): void {
    if (owner === partition) return;
    throw movedError(owner, this.directory.map().generation);
  }

  private readonly partitionOf = ({ key, prefix }: Routing): number =>
    this.directory.partitionOf(key, prefix);
}
