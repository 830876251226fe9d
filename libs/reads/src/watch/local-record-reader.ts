import type { KindDefaults } from '@metad/contract';
import type { JsonRecordData, StoredRecord } from '@metad/eventsourcing';
import { parseJson, type PartitionId } from '@metad/foundation';
import { recordToJson, unparsedRecordToJson, type UnparsedRecord } from '@metad/state-machine';
import {
  describeDefaults,
  kindMatchesFilter,
  recordMatchesFilter,
  type WatchFilter,
} from '@metad/kinds/queries';
import { mayLackFieldDefaults, presentEventRecord, withFieldDefaults } from '@metad/kinds/rules';
import type { ClusterDirectory, ClusterKinds } from '../cluster-ports.js';

export interface EncodedEventRecord {
  readonly text: string;
  /** The computed fields that the record lacks. */
  readonly computed?: JsonRecordData | undefined;
}

/** Gives watches the cluster's partitions, and encodes its records. */
export class LocalRecordReader {
  /** Returns a current record as JSON, in the form that clients receive. */
  readonly bodyText = (record: StoredRecord): string =>
    recordToJson(withFieldDefaults(record, this.kinds.now.registry));

  constructor(
    private readonly directory: ClusterDirectory,
    private readonly kinds: Pick<ClusterKinds, 'now' | 'presented'>,
  ) {}

  /**
   * Returns what `bodyText` would return for a record, or null if the record's kind or fields do
   * not match the filter. The stored JSON is parsed only to test fields or to find missing defaults,
   * and is encoded again only if a default is missing.
   */
  matchingBodyText(unparsed: UnparsedRecord, filter: WatchFilter): string | null {
    if (!kindMatchesFilter(filter, unparsed.kind)) return null;
    const { registry } = this.kinds.now;
    if (filter.tests !== null || mayLackFieldDefaults(unparsed.kind, registry)) {
      const record = { ...unparsed, value: parseJson(unparsed.value) as JsonRecordData };
      if (!recordMatchesFilter(filter, record)) return null;
      const complete = withFieldDefaults(record, registry);
      if (complete !== record) return recordToJson(complete);
    }
    return unparsedRecordToJson(unparsed);
  }

  /** Encodes the record before or after a change, which may be older than its kind's declaration. */
  encodeEventRecord(stored: StoredRecord): EncodedEventRecord {
    const { record, computed } = presentEventRecord(stored, this.kinds.presented.registry);
    return { text: recordToJson(record), computed };
  }

  /**
   * Returns the cluster's incarnation ID. Throws NO_LEADER until this node has loaded the cluster's
   * metadata from partition 0.
   */
  incarnation(): string {
    return this.directory.cluster().incarnation;
  }

  /** Returns all data partitions in order, or none until this node has loaded partition 0. */
  partitions(): readonly PartitionId[] {
    return this.directory.known ? this.directory.map().partitions() : [];
  }

  /** See `PartitionMap.partitionsOf`. This node need not have replicas of the partitions. */
  partitionsOf(keys: readonly string[] | null, namespace: string | null): PartitionId[] | null {
    return this.directory.known ? this.directory.map().partitionsOf(keys, namespace) : null;
  }

  /** Returns the generation of the kind declarations, on which the partitions of a filter depend. */
  kindsGeneration(): number {
    return this.kinds.now.generation;
  }

  /** Identifies the defaults that this node fills into the current records of these kinds. */
  describeDefaults(kinds: readonly string[]): KindDefaults {
    return describeDefaults(kinds, this.kinds.now);
  }

  /**
   * Calls `listener` whenever the set of partitions or the cluster's incarnation may have changed.
   * Also calls it immediately if both are already known.
   */
  onChange(listener: () => void): void {
    this.directory.onChange(listener);
  }
}
