import { Injectable } from '@nestjs/common';
import { MetadError, type RecordBody } from '@metad/contract';
import type { StoredRecord } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import { PartitionDirectory } from '../../consensus/partition-directory.js';
import { PartitionMachines } from '../../consensus/partition-machines.js';
import { toCommandReply, toRecordBody } from '@metad/state-machine';

/** Look-ups by key in this node's own state machines. */
@Injectable()
export class MachineLookup {
  constructor(
    private readonly machines: PartitionMachines,
    private readonly directory: PartitionDirectory,
  ) {}

  /** The partition of a routing key; `prefix` says that the whole key is hashed. */
  partitionOf(key: string, prefix: boolean): PartitionId {
    return this.directory.partitionOf(key, prefix);
  }

  /** Of the partition map: it grows whenever a key may have moved. */
  mapGeneration(): number {
    return this.directory.map().generation;
  }

  find(partition: PartitionId, kind: string, namespace: string, key: string): StoredRecord | null {
    return this.machines.user(partition).lookup(kind, namespace, key);
  }

  /** The record as clients see it. */
  bodyOf(record: StoredRecord): RecordBody {
    return toRecordBody(record);
  }

  /**
   * The first outcome of a command as its reply or error body; null when it is not remembered, or
   * was sent to another namespace.
   */
  outcomeOf(
    partition: PartitionId,
    namespace: string,
    commandId: string,
  ): Readonly<Record<string, unknown>> | null {
    const outcome = this.machines.user(partition).outcomeOf(namespace, commandId);
    if (outcome === null) return null;
    const { incarnation } = this.directory.cluster();
    try {
      const result = { outcome, duplicate: false };
      return { ...toCommandReply(result, { incarnation, partition }) };
    } catch (error) {
      if (error instanceof MetadError) return { ...error.toBody() };
      throw error;
    }
  }
}
