import type { MetadError, NatsSubjectBuilders, PartitionMapData } from '@metad/contract';
import { formatMultiPartitionPosition } from '@metad/contract';
import type { RecordChange, StoredRecord } from '@metad/eventsourcing';
import {
  parseWatchFilter,
  type QueryDefinition,
  type WatchFilter,
  type WatchFilterOptions,
} from '@metad/kinds/queries';
import type { ActiveKinds } from '@metad/kinds/rules';

type Data = Readonly<Record<string, unknown>>;

/** Describes the request that an error answers. */
export interface FailedRequest {
  /** The name of the command or query, if the request has one. */
  readonly name: unknown;
  /** True if `ProtocolAdapter.request` changed the request's body. */
  readonly wasAdapted: boolean;
}

/**
 * The points at which requests enter a node and answers leave it. This class is the injection
 * token, and its methods change nothing. `src/compat` provides subclasses that translate the
 * protocol of release 0.1.
 */
export class ProtocolAdapter {
  /** Returns the body with which a request is handled and logged. The body is not validated yet. */
  request(_name: unknown, body: Data): Data {
    return body;
  }

  /** Returns the reply to send. A forwarded reply has passed the leader's adapter already. */
  reply(reply: unknown): unknown {
    return reply;
  }

  /** Returns the error to send. A forwarded error has passed the leader's adapter already. */
  error(error: MetadError, _request: FailedRequest): MetadError {
    return error;
  }

  /** Returns the definition with which a query runs. The parameters are not validated yet. */
  query(query: QueryDefinition, _namespace: string, _params: unknown): QueryDefinition {
    return query;
  }

  /** Returns the fields with which the reply to `cluster.map` describes the partition map. */
  clusterMapFields(map: PartitionMapData): object {
    return { map };
  }

  /** Formats a position that spans several partitions. */
  position(incarnation: string, indexes: Iterable<readonly [number, number]>): string {
    return formatMultiPartitionPosition(incarnation, indexes);
  }

  /** Parses the filter of a watch or a `Catchup` query. Throws INVALID_ARGUMENT. */
  watchFilter(
    namespace: string,
    filter: unknown,
    kinds: { readonly now: ActiveKinds },
    options?: WatchFilterOptions,
  ): WatchFilter {
    return parseWatchFilter(namespace, filter, kinds, options);
  }

  /** Returns the JSON that watches and the event feed send for a record, given its usual JSON. */
  recordJson(_record: Omit<StoredRecord, 'value'>, json: string): string {
    return json;
  }

  /** Returns the record id and the event data that watches and the event feed send for a change. */
  change(change: RecordChange): Pick<RecordChange, 'key' | 'data'> {
    return change;
  }

  /** Returns the subject on which the event feed publishes a change. */
  eventSubject(subjects: NatsSubjectBuilders, { namespace, kind, key }: RecordChange): string {
    return subjects.event(namespace, kind, key);
  }
}
