import { Inject, Injectable } from '@nestjs/common';
import type { PartitionMapData } from '@metad/contract';
import { isObject } from '@metad/foundation';
import type { QueryDefinition, WatchFilter, WatchFilterOptions } from '@metad/kinds/queries';
import type { ActiveKinds } from '@metad/kinds/rules';
import type { RaftNode } from '@metad/raft';
import { desiredReplicas } from '@metad/state-machine';
import { ProtocolAdapter } from '../../common/protocol-adapter.js';
import { RAFT_NODE } from '../../consensus/raft-node-resources.js';
import { PartitionDirectory } from '../../consensus/partition-directory.js';
import { BrokerLimits } from '../../transport/nats/broker-limits.js';
import { toCurrentCommand } from './old-commands.js';
import { toCurrentFilter } from './old-filters.js';
import { toCurrentParams, withShortResourceId } from './old-queries.js';

type Data = Readonly<Record<string, unknown>>;

/**
 * Accepts the names of release 0.1 in requests that would otherwise be rejected. Every node
 * uses this adapter, whatever the form of its answers.
 */
@Injectable()
export class OldNamesAdapter extends ProtocolAdapter {
  constructor(
    @Inject(RAFT_NODE) private readonly node: Pick<RaftNode, 'status'>,
    private readonly broker: BrokerLimits,
    protected readonly directory: PartitionDirectory,
  ) {
    super();
  }

  override request(name: unknown, body: Data): Data {
    const { params } = body;
    if (!isObject(params)) return toCurrentCommand(name, body);
    const current = toCurrentParams(name, params);
    return current === params ? body : { ...body, params: current };
  }

  override query(query: QueryDefinition, namespace: string, params: unknown): QueryDefinition {
    return withShortResourceId(query, namespace, params);
  }

  override watchFilter(
    namespace: string,
    filter: unknown,
    kinds: { readonly now: ActiveKinds },
    options?: WatchFilterOptions,
  ): WatchFilter {
    return super.watchFilter(namespace, toCurrentFilter(filter), kinds, options);
  }

  /**
   * Adds the list of partitions, without which release 0.1's client ignores the map and lets
   * nodes forward its requests. The list is omitted if the reply might exceed the broker's limit.
   */
  override clusterMapFields(map: PartitionMapData): object {
    const { generation, ranges } = map;
    const ids = [...new Set(ranges.map(({ partition }) => partition))].sort((a, b) => a - b);
    const partitions = ids.map((partition) => {
      const { voters, learners } =
        this.node.status(partition)?.conf ?? desiredReplicas(this.directory.cluster(), partition);
      return { partition, generation, voters, learners };
    });
    const listed = { ...map, partitions };
    return { map: JSON.stringify(listed).length <= this.broker.pageBytesMax ? listed : map };
  }
}
