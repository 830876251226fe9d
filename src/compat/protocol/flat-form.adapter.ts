import { Inject, Injectable } from '@nestjs/common';
import {
  encodeSubjectToken,
  MetadError,
  type NatsSubjectBuilders,
  type PartitionMapData,
} from '@metad/contract';
import type { RecordChange, StoredRecord } from '@metad/eventsourcing';
import { isObject, parseJson } from '@metad/foundation';
import { partitionKeyOf, resourceKindDeclaration } from '@metad/kinds';
import {
  queryCatalogOf,
  type QueryDefinition,
  type WatchFilter,
  type WatchFilterOptions,
} from '@metad/kinds/queries';
import { BATCH_COMMAND_NAME, type ActiveKinds } from '@metad/kinds/rules';
import type { RaftNode } from '@metad/raft';
import type { FailedRequest } from '../../common/protocol-adapter.js';
import { KnownKinds } from '../../consensus/known-kinds.js';
import { RAFT_NODE } from '../../consensus/raft-node-resources.js';
import { PartitionDirectory } from '../../consensus/partition-directory.js';
import { PartitionStateMachines } from '../../consensus/partition-state-machines.js';
import { PreEncodedJsonReply } from '../../transport/pre-encoded-json-reply.js';
import { BrokerLimits } from '../../transport/nats/broker-limits.js';
import { flattenErrorDetails } from './flat-errors.js';
import { flattenQuery } from './flat-queries.js';
import {
  FIRST_RELEASE_KINDS,
  firstReleaseId,
  flattenEventData,
  flattenRecord,
  type OwnershipTtlLookup,
} from './flat-records.js';
import { flattenPosition, flattenReply, formatFlatPosition } from './flat-replies.js';
import { parseFlatFilter } from './old-filters.js';
import { OldNamesAdapter } from './old-names.adapter.js';

/** Answers in the form of release 0.1. Nodes use this adapter with `METAD_FORM=flat`. */
@Injectable()
export class FlatFormAdapter extends OldNamesAdapter {
  constructor(
    @Inject(RAFT_NODE) node: Pick<RaftNode, 'status'>,
    broker: BrokerLimits,
    private readonly kinds: KnownKinds,
    directory: PartitionDirectory,
    private readonly machines: PartitionStateMachines,
  ) {
    super(node, broker, directory);
  }

  override reply(reply: unknown): unknown {
    const value = reply instanceof PreEncodedJsonReply ? reply.toJSON() : reply;
    return isObject(value) ? flattenReply(value, this.currentTtlOf) : reply;
  }

  override error(error: MetadError, request: FailedRequest): MetadError {
    const { available, brief } = error.details;
    // An error that was shortened to fit into a message must not grow again.
    const known = brief === true ? null : this.knownNames(error);
    return new MetadError(error.code, error.message, {
      ...flattenErrorDetails(error, request, this.currentTtlOf),
      ...(available !== undefined && { available: flattenPosition(available) }),
      ...(known !== null && { known }),
    });
  }

  override query(query: QueryDefinition, namespace: string, params: unknown): QueryDefinition {
    return flattenQuery(super.query(query, namespace, params), this.currentTtlOf);
  }

  /** Also states the form, by which metactl chooses the columns of its exports. */
  override clusterMapFields(map: PartitionMapData): object {
    return { ...super.clusterMapFields(map), form: 'flat' };
  }

  override position(incarnation: string, indexes: Iterable<readonly [number, number]>): string {
    return formatFlatPosition(incarnation, indexes);
  }

  override watchFilter(
    namespace: string,
    filter: unknown,
    kinds: { readonly now: ActiveKinds },
    options?: WatchFilterOptions,
  ): WatchFilter {
    return (
      parseFlatFilter(namespace, filter, kinds, options) ??
      super.watchFilter(namespace, filter, kinds, options)
    );
  }

  override recordJson({ kind, ownership }: Omit<StoredRecord, 'value'>, json: string): string {
    if (!FIRST_RELEASE_KINDS.has(kind)) return json;
    return JSON.stringify(flattenRecord(parseJson(json), () => ownership?.lease?.ttlMs));
  }

  override change({ kind, key, type, data }: RecordChange): Pick<RecordChange, 'key' | 'data'> {
    return { key: firstReleaseId(kind, key), data: flattenEventData(type, data) };
  }

  /** Release 0.1 put a record's id into one token, even an id that contains a slash. */
  override eventSubject(subjects: NatsSubjectBuilders, change: RecordChange): string {
    const { namespace, kind, key } = change;
    if (!FIRST_RELEASE_KINDS.has(kind)) return super.eventSubject(subjects, change);
    const id = encodeSubjectToken(firstReleaseId(kind, key));
    return `${subjects.prefix}.evt.${namespace}.${kind}.${id}`;
  }

  /** Returns the names that an error about an unknown command or query lists, or else null. */
  private knownNames({ code }: MetadError): readonly string[] | null {
    const { now } = this.kinds;
    if (code === 'UNKNOWN_COMMAND') return [...now.registry.commandNames(), BATCH_COMMAND_NAME];
    return code === 'UNKNOWN_QUERY' ? queryCatalogOf(now).names() : null;
  }

  /**
   * Reads an ownership's time to live from this node's state machine, because replies do not
   * contain it. The fence tells whether the resource still has the same ownership.
   */
  private readonly currentTtlOf: OwnershipTtlLookup = ({ namespace, id, fence, data }) => {
    if (!this.directory.known) return undefined;
    const partitionKey = partitionKeyOf(resourceKindDeclaration, namespace, data) ?? '';
    const partition = this.directory.partitionOf(partitionKey, true, namespace);
    if (!this.machines.has(partition)) return undefined;
    const ownership = this.machines.user(partition).lookup('resource', namespace, id)?.ownership;
    return ownership?.fence === fence ? ownership?.lease?.ttlMs : undefined;
  };
}
