import { MetadError, type RecordBody, type PartitionMap } from '@metad/contract';
import type { StoredRecord } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import { toCommandReply, toApiRecordBody, type PartitionStateMachine } from '@metad/state-machine';
import type { ClusterDirectory } from '../cluster-ports.js';

type PartitionRouter = Pick<
  PartitionMap,
  'partitionOf' | 'partitionsOf' | 'isGathered' | 'generation'
>;

/** Looks up records by key in this node's own state machines. */
export class InMemoryRecordLookup {
  constructor(
    private readonly machineOf: (partition: PartitionId) => PartitionStateMachine,
    private readonly directory: Pick<ClusterDirectory, 'cluster' | 'map'>,
  ) {}

  map(): PartitionRouter {
    return this.directory.map();
  }

  find(partition: PartitionId, kind: string, namespace: string, key: string): StoredRecord | null {
    return this.machineOf(partition).lookup(kind, namespace, key);
  }

  /** Returns a record as the JSON that clients receive, or null if `find` must be used instead. */
  findJson(partition: PartitionId, kind: string, namespace: string, key: string): string | null {
    return this.machineOf(partition).lookupJson(kind, namespace, key);
  }

  /** Converts a stored record to the form that clients receive. */
  bodyOf(record: StoredRecord): RecordBody {
    return toApiRecordBody(record);
  }

  /**
   * Returns the original reply or error body of a command. Returns null if the command is not in
   * the deduplication table or was sent to another namespace.
   */
  outcomeOf(
    partition: PartitionId,
    namespace: string,
    commandId: string,
  ): Readonly<Record<string, unknown>> | null {
    const outcome = this.machineOf(partition).outcomeOf(namespace, commandId);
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
