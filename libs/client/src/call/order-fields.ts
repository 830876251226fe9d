// Chooses the fields of a request that name its predecessors, within what the cluster's feature level allows.
import {
  afterIdsMaxAt,
  getPrefixPartitionKey,
  LEVEL_OF,
  type CommandRequest,
} from '@metad/contract';
import { parseJson, type PartitionId } from '@metad/foundation';
import type { OrderedCommand, SerializedRequest } from './call.js';
import type { OrderSupport } from './order-support.js';
import type { RecordKeys } from './record-keys.js';

export type OrderFields = Pick<CommandRequest, 'after' | 'afterInPartitions' | 'barrierId'>;

type Predecessor = NonNullable<OrderFields['afterInPartitions']>[number];

export interface LocatedCommand extends Omit<OrderedCommand, 'data'> {
  readonly call: SerializedRequest;
  /** `NamedRecords.maySpanPartitions`. */
  readonly maySpanPartitions: boolean;
  /** The command's partitions in ascending order. Null until they have been needed and found. */
  partitions: readonly PartitionId[] | null;
  barrierId: string | null;
}

/** What the client knows of the cluster's feature level, and of the partitions of commands. */
export class ClusterView {
  constructor(
    private readonly keys: RecordKeys,
    private readonly support: OrderSupport,
  ) {}

  levelOf({ call }: LocatedCommand): number {
    return this.support.levelOf(call.namespace) ?? LEVEL_OF.orderedCommands;
  }

  /** Also returns true if the client cannot tell. */
  spansPartitions(command: LocatedCommand): boolean {
    if (!command.maySpanPartitions || this.support.isGathered(command.call.namespace)) return false;
    return this.partitionsOf(command)?.length !== 1;
  }

  /** Returns the partition that stores the outcome of a command in a spread namespace, if it is known. */
  homeOf(command: LocatedCommand): PartitionId | undefined {
    return this.partitionsOf(command)?.[0];
  }

  private partitionsOf(command: LocatedCommand): readonly PartitionId[] | null {
    const { map } = this.support;
    if (command.partitions !== null || map === null) return command.partitions;
    const { namespace, name, payload } = command.call;
    const { data } = parseJson(payload) as { data: unknown };
    const partitions = new Set<PartitionId>();
    for (const key of this.keys.partitionKeysOf(namespace, name, data)) {
      if (key !== null) partitions.add(map.ownerOf(getPrefixPartitionKey(key)));
      else if (command.maySpanPartitions) return null;
    }
    return (command.partitions = [...partitions].sort((a, b) => a - b));
  }
}

/**
 * Collects the predecessors of one attempt. A wrong partition, such as one from an outdated map, makes
 * the attempt fail, but cannot change the order.
 */
export class OrderFieldsBuilder {
  private readonly level: number;
  private readonly after = new Set<string>();
  private afterInPartitions: Map<string, Predecessor> | undefined;

  constructor(
    private readonly command: LocatedCommand,
    private readonly cluster: ClusterView,
  ) {
    this.level = cluster.levelOf(command);
  }

  get allowsBarrier(): boolean {
    return this.level >= LEVEL_OF.orderAcrossPartitions;
  }

  /** Adds the command id or the barrier of `earlier`. Returns false if the request cannot name it. */
  add(commandId: string, earlier: LocatedCommand): boolean {
    const { command, cluster, level } = this;
    const isBelowLevel = level < LEVEL_OF.orderAcrossPartitions;
    if (isBelowLevel && command.needsDryRun) return false;
    // Two commands that share a record and have one partition each have the same one.
    if (!cluster.spansPartitions(command) && !cluster.spansPartitions(earlier))
      return this.after.add(commandId).size <= afterIdsMaxAt(level);
    const partition = isBelowLevel ? undefined : cluster.homeOf(earlier);
    if (partition === undefined) return false;
    this.afterInPartitions ??= new Map();
    this.afterInPartitions.set(`${partition}/${commandId}`, { commandId, partition });
    return this.afterInPartitions.size <= afterIdsMaxAt(level);
  }

  build(): OrderFields {
    const { after, afterInPartitions } = this;
    const { barrierId } = this.command;
    return {
      ...(after.size > 0 && { after: [...after] }),
      ...(afterInPartitions && { afterInPartitions: [...afterInPartitions.values()] }),
      ...(barrierId !== null && { barrierId }),
    };
  }
}
