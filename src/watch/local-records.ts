import { Inject, Injectable } from '@nestjs/common';
import type { StoredRecord } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { PartitionMachines } from '../consensus/partition-machines.js';
import { KnownKinds } from '../consensus/known-kinds.js';
import { recordText } from '@metad/state-machine';
import { wholeRecord } from '@metad/kinds/rules';

/** The records of a partition as of one index. */
export interface RecordImage {
  readonly index: LogIndex;
  /** Can be gone through once. */
  readonly records: Iterable<StoredRecord>;
}

/** This node's replicas as watches see them. */
@Injectable()
export class LocalRecords {
  /** As clients see a record, in JSON. */
  readonly bodyText = (record: StoredRecord): string =>
    recordText(wholeRecord(record, this.kinds.now.registry));

  constructor(
    private readonly machines: PartitionMachines,
    private readonly directory: PartitionDirectory,
    @Inject(KnownKinds) private readonly kinds: Pick<KnownKinds, 'now'>,
  ) {}

  /** Names the cluster's history. Throws NO_LEADER while partition 0 is not known yet. */
  incarnation(): string {
    return this.directory.cluster().incarnation;
  }

  /** Partitions that hold records and of which this node has a replica, in order. */
  partitions(): readonly PartitionId[] {
    return this.machines.partitions();
  }

  /** The partition of what hashes the whole `key`, whether or not this node has a replica. */
  partitionOf(key: string): PartitionId {
    return this.directory.partitionOf(key, true);
  }

  /** Calls `listener` when the answers above may have changed; at once if they are known. */
  onChange(listener: () => void): void {
    this.directory.onChange(listener);
  }

  /**
   * The records of one namespace (all when null) and one kind (all when null) as they are now,
   * whenever they are asked for.
   */
  capture(partition: PartitionId, namespace: string | null, kind: string | null): RecordImage {
    const machine = this.machines.user(partition);
    return { index: machine.appliedIndex(), records: machine.records.records(kind, namespace) };
  }
}
