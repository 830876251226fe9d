import { Inject, Injectable } from '@nestjs/common';
import {
  ALL_NAMESPACES,
  parseWithSchema,
  type DefaultsReply,
  type LineageReply,
  type PartitionExtent,
  type RecordCountReply,
  type RestoreDescription,
} from '@metad/contract';
import {
  countRequestSchema,
  defaultsRequestSchema,
  lineageRequestSchema,
  resolveRequestNamespace,
} from '@metad/contract/requests';
import { formatIsoTime } from '@metad/eventsourcing';
import type { Clock, PartitionId } from '@metad/foundation';
import { parseWatchFilterOptions } from '@metad/kinds/queries';
import { parseIncarnation, supersedes } from '@metad/raft';
import {
  countSkippedErasures,
  describeErasedNamespaces,
  describeRestoresSince,
  findErasureIndex,
  type IncarnationOrder,
  type RememberedErasures,
} from '@metad/state-machine';
import { CLOCK } from '../../common/tokens.js';
import { PartitionDirectory } from '../../consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { readErasures } from '../../consensus/replicas/read-erasures.js';
import { ReplicaLocator } from '../../consensus/replicas/replica-locator.js';
import { ClusterEntrySource } from '../../events/cluster-entry-source.js';
import type { IncomingRequest } from '../../transport/incoming-request.js';
import { LocalRecordReader } from '../local-record-reader.js';

const INCARNATION_ORDER: IncarnationOrder = {
  startOf: (incarnation) => parseIncarnation(incarnation)?.startedAt ?? 0,
  isLater: (one, other) => supersedes({ incarnation: one }, { incarnation: other }),
};

/**
 * Tells read models whether their tables can continue, and how large a snapshot is. They ask on the watch subject of their
 * namespace, so a service needs no further permission at the broker.
 */
@Injectable()
export class ModelInquiries {
  constructor(
    private readonly directory: PartitionDirectory,
    private readonly records: LocalRecordReader,
    private readonly source: ClusterEntrySource,
    private readonly machines: PartitionStateMachines,
    private readonly replicaLocator: ReplicaLocator,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /** Resolves with null for any other request on a watch subject. */
  async answer(
    incoming: IncomingRequest,
  ): Promise<LineageReply | DefaultsReply | RecordCountReply | null> {
    const { value } = incoming.read();
    const [sentTo = '', kind] = incoming.names;
    const inquiry = value['lineage'] ?? value['defaults'] ?? value['count'];
    if (kind !== undefined || inquiry === undefined) return null;
    const { namespace: inBody, ...request } = value;
    incoming.rejectRepeatedNames();
    const namespace = resolveRequestNamespace(sentTo, inBody);
    if (request['lineage'] !== undefined) return this.describeLineage(namespace, request);
    if (request['count'] !== undefined) return this.countRecords(namespace, request);
    const { kinds = [] } = parseWatchFilterOptions(parseWithSchema(defaultsRequestSchema, request));
    return { incarnation: this.records.incarnation(), ...this.records.describeDefaults(kinds) };
  }

  private countRecords(namespace: string, request: object): RecordCountReply {
    const { kinds = [] } = parseWatchFilterOptions(parseWithSchema(countRequestSchema, request));
    const only = namespace === ALL_NAMESPACES ? null : namespace;
    let records = 0;
    for (const partition of this.records.partitionsOf(null, only) ?? this.records.partitions()) {
      for (const kind of kinds) {
        const count = this.source.countRecords(partition, only, kind);
        if (count === null) return { records: null };
        records += count;
      }
    }
    return { records };
  }

  private async describeLineage(namespace: string, request: object): Promise<LineageReply> {
    const { lineage: since, namespaces, skipped } = parseWithSchema(lineageRequestSchema, request);
    const { records } = this;
    const cluster = this.directory.cluster();
    const only = namespace === ALL_NAMESPACES ? null : namespace;
    const partitions = records.partitionsOf(null, only) ?? records.partitions();
    await this.source.refresh(partitions);
    const read = await Promise.all(partitions.map((one) => this.readExtent(one, namespace)));
    const remembered = new Map(read.map(({ extent, erasures }) => [extent.partition, erasures]));
    const restoresOf = (one: string): RestoreDescription[] | null =>
      describeRestoresSince(cluster, since, one, INCARNATION_ORDER);
    return {
      incarnation: cluster.incarnation,
      time: formatIsoTime(this.clock.now()),
      restores: restoresOf(namespace),
      partitions: read.map(({ extent }) => extent),
      ...describeErasedNamespaces(namespace, namespaces, remembered, restoresOf),
      ...countSkippedErasures(skipped, remembered),
    };
  }

  private async readExtent(
    partition: PartitionId,
    namespace: string,
  ): Promise<{ readonly extent: PartitionExtent; readonly erasures: RememberedErasures }> {
    const { source } = this;
    const horizonIndex = await source.lowestCursor(partition);
    const horizon = source.horizon(partition);
    const endIndex = source.head(partition);
    // The erasures are read last, so that none up to these indexes is missing.
    const erasures = await readErasures(this.replicaLocator, this.machines, partition);
    // The time is unknown if the archive ends after the retention horizon.
    const horizonTime = formatIsoTime(horizonIndex > horizon.index ? this.clock.now() : horizon.at);
    const namespaceErasureIndex = findErasureIndex(erasures, { namespace });
    const extent = { partition, horizonIndex, horizonTime, endIndex, namespaceErasureIndex };
    return { extent, erasures };
  }
}
