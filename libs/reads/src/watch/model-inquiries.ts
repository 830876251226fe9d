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
import type { PartitionId } from '@metad/foundation';
import { parseWatchFilterOptions } from '@metad/kinds/queries';
import {
  countSkippedErasures,
  describeErasedNamespaces,
  describeRestoresSince,
  findErasureIndex,
  type RememberedErasures,
} from '@metad/state-machine';
import type { LocalRecordReader } from './local-record-reader.js';
import type { IncomingWatchRequest, WatchPorts } from './watch-ports.js';

/**
 * Tells read models whether their tables can continue, and how large a snapshot is. They ask on the watch subject of their
 * namespace, so a service needs no further permission at the broker.
 */
export class ModelInquiries {
  constructor(
    private readonly ports: WatchPorts,
    private readonly records: LocalRecordReader,
  ) {}

  /** Resolves with null for any other request on a watch subject. */
  async answer(
    incoming: IncomingWatchRequest,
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
        const count = this.ports.source.countRecords(partition, only, kind);
        if (count === null) return { records: null };
        records += count;
      }
    }
    return { records };
  }

  private async describeLineage(namespace: string, request: object): Promise<LineageReply> {
    const { lineage: since, namespaces, skipped } = parseWithSchema(lineageRequestSchema, request);
    const { directory, source, incarnationOrder, clock } = this.ports;
    const cluster = directory.cluster();
    const only = namespace === ALL_NAMESPACES ? null : namespace;
    const partitions = this.records.partitionsOf(null, only) ?? this.records.partitions();
    await source.refresh(partitions);
    const read = await Promise.all(partitions.map((one) => this.readExtent(one, namespace)));
    const remembered = new Map(read.map(({ extent, erasures }) => [extent.partition, erasures]));
    const restoresOf = (one: string): RestoreDescription[] | null =>
      describeRestoresSince(cluster, since, one, incarnationOrder);
    return {
      incarnation: cluster.incarnation,
      time: formatIsoTime(clock.now()),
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
    const { source, clock } = this.ports;
    const horizonIndex = await source.lowestCursor(partition);
    const horizon = source.horizon(partition);
    const endIndex = source.head(partition);
    // The erasures are read last, so that none up to these indexes is missing.
    const erasures = await this.ports.readRemembered(partition);
    // The time is unknown if the archive ends after the retention horizon.
    const horizonTime = formatIsoTime(horizonIndex > horizon.index ? clock.now() : horizon.at);
    const namespaceErasureIndex = findErasureIndex(erasures, { namespace });
    const extent = { partition, horizonIndex, horizonTime, endIndex, namespaceErasureIndex };
    return { extent, erasures };
  }
}
