import { Inject, Injectable } from '@nestjs/common';
import type { AppliedEntry } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { KindRegistry } from '@metad/kinds/rules';
import { SnapshotCorruption } from '@metad/raft';
import { PartitionStateMachine } from '@metad/state-machine';
import type { RetentionHorizon } from '@metad/reads';
import type {
  CommittedLog,
  LogReplayStateMachine,
  LogReplayDependencies,
  StoredSnapshotFinder,
} from '../../events/replay-ports.js';
import { NO_HORIZON } from '../../events/replay-ports.js';
import { STATIC_KIND_REGISTRY_TOKEN } from '../state/known-kinds.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';

/**
 * Supplies what is needed to replay a partition's past log entries: the committed log, the stored
 * snapshots and a separate state machine.
 */
@Injectable()
export class LogReplaySource implements LogReplayDependencies {
  constructor(
    private readonly raft: RaftNodeResources,
    @Inject(STATIC_KIND_REGISTRY_TOKEN) private readonly registry: KindRegistry,
    private readonly machines: PartitionStateMachines,
  ) {}

  readonly log: CommittedLog = {
    read: async (partition, from, bytesMax) => {
      const { node, readArchived, peerLog } = this.raft;
      return (
        node.readCommitted(partition, from, bytesMax) ??
        (await readArchived(partition, from)) ??
        peerLog.read(partition, from)
      );
    },
  };

  readonly snapshots: StoredSnapshotFinder = {
    newest: async (partition, atMost) => {
      const stored = this.raft.snapshots.newestUpTo(partition, atMost);
      if (stored === null) return null;
      return { meta: stored.meta, open: () => this.readSnapshot(partition, stored.meta.index) };
    },
  };

  machine(partition: PartitionId, onApplied: (entry: AppliedEntry) => void): LogReplayStateMachine {
    const machine = new PartitionStateMachine({
      partition,
      registry: this.registry,
      sink: onApplied,
      isReplay: true,
    });
    return {
      apply: (entry, attachment) => machine.apply(entry, attachment),
      restore: (meta, chunks) => machine.restore(meta, chunks),
      appliedIndex: () => machine.appliedIndex(),
      logTime: () => machine.logTime(),
      digest: () => machine.digest(),
      records: (kind, namespace) => machine.markedRecords(kind, namespace),
    };
  }

  replica(partition: PartitionId): PartitionStateMachine | null {
    return this.machines.has(partition) ? this.machines.user(partition) : null;
  }

  horizon(partition: PartitionId): RetentionHorizon {
    return this.replica(partition)?.horizon() ?? NO_HORIZON;
  }

  monotonic(): number {
    return performance.now();
  }

  /** Reads a snapshot. A damaged base is set aside, so that the Raft node replaces the file. */
  private async *readSnapshot(partition: PartitionId, index: LogIndex): AsyncGenerator<Uint8Array> {
    const { node, snapshots } = this.raft;
    try {
      yield* snapshots.read(partition, index);
    } catch (error) {
      if (error instanceof SnapshotCorruption && index === node.retentionStatus(partition).base) {
        snapshots.markDamaged(partition, index, error);
      }
      throw error;
    }
  }
}
