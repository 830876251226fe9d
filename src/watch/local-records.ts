import { Inject, Injectable, Optional } from '@nestjs/common';
import type { StoredRecord } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { ProtocolAdapter } from '../common/protocol-adapter.js';
import { ClusterTopologyCache } from '../consensus/partition-directory.js';
import { PartitionStateMachines } from '../consensus/partition-machines.js';
import { NodeRecordKindCatalog } from '../consensus/known-kinds.js';
import { recordToJson } from '@metad/state-machine';
import { withFieldDefaults } from '@metad/kinds/rules';

/** A snapshot of a partition's records at one log index. */
export interface PartitionRecordSnapshot {
  readonly index: LogIndex;
  /** The records in the snapshot. They can be iterated only once. */
  readonly records: Iterable<StoredRecord>;
}

/** Gives watches read access to the partitions and records on this node. */
@Injectable()
export class LocalRecordReader {
  /** Returns a record as JSON, in the form that clients receive. */
  readonly bodyText = (record: StoredRecord): string =>
    this.adapter.recordJson(
      record,
      recordToJson(withFieldDefaults(record, this.kinds.now.registry)),
    );

  constructor(
    private readonly machines: PartitionStateMachines,
    private readonly directory: ClusterTopologyCache,
    @Inject(NodeRecordKindCatalog) private readonly kinds: Pick<NodeRecordKindCatalog, 'now'>,
    @Optional() private readonly adapter: ProtocolAdapter = new ProtocolAdapter(),
  ) {}

  /**
   * Returns the cluster's incarnation ID. Throws NO_LEADER until this node has loaded the cluster's
   * metadata from partition 0.
   */
  incarnation(): string {
    return this.directory.cluster().incarnation;
  }

  /**
   * Returns, in order, the partitions of which this node has a replica, without the system
   * partition.
   */
  partitions(): readonly PartitionId[] {
    return this.machines.localPartitions();
  }

  /**
   * Hashes the whole `key` and returns the partition that owns it. This node need not have a
   * replica of that partition.
   */
  partitionOf(key: string): PartitionId {
    return this.directory.partitionOf(key, true);
  }

  /**
   * Calls `listener` whenever the set of partitions or the cluster's incarnation may have changed.
   * Also calls it immediately if both are already known.
   */
  onChange(listener: () => void): void {
    this.directory.onChange(listener);
  }

  /**
   * Returns a snapshot of a partition's current records, which later changes do not affect. A null
   * `namespace` or `kind` selects all.
   */
  capture(
    partition: PartitionId,
    namespace: string | null,
    kind: string | null,
  ): PartitionRecordSnapshot {
    const machine = this.machines.user(partition);
    return { index: machine.appliedIndex(), records: machine.records.records(kind, namespace) };
  }
}
