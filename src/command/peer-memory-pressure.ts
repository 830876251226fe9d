import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { PeriodicTask, type Clock, type NodeName, type PartitionId } from '@metad/foundation';
import { desiredReplicas } from '@metad/state-machine';
import { CLOCK, NODE_NAME } from '../common/tokens.js';
import { PeerAdminClient } from '../consensus/membership/peer-admin-client.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { MemoryPressureDetector } from '../limits/memory/memory-pressure-detector.js';

/** Interval at which a node whose memory is full tells the other members so. */
const reportMs = 500;
/** How long a report of full memory remains valid. */
const validMs = 3_000;

/**
 * Tracks which other nodes have full memory. With a replication factor, nodes hold different
 * records, so a leader's own free memory says nothing about that of the partition's other replicas.
 * Nodes with enough memory send no messages.
 */
@Injectable()
export class PeerMemoryPressure implements OnModuleInit, OnModuleDestroy {
  /** For each node that has reported full memory, the monotonic time of its last report. */
  private readonly reportedAt = new Map<NodeName, number>();
  private task: PeriodicTask | null = null;

  constructor(
    private readonly memory: MemoryPressureDetector,
    private readonly directory: PartitionDirectory,
    private readonly peers: PeerAdminClient,
    @Inject(NODE_NAME) private readonly self: string,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  onModuleInit(): void {
    this.directory.onChange(({ placement }) => {
      if (this.task !== null || placement === undefined) return;
      this.task = new PeriodicTask(this.clock, reportMs, () => this.report());
      this.task.start();
    });
  }

  async onModuleDestroy(): Promise<void> {
    await this.task?.stop();
  }

  /** Records a member's report that its memory is full. */
  noteFull(node: NodeName): void {
    if (this.directory.members().includes(node)) this.reportedAt.set(node, this.clock.monotonic());
  }

  /** Returns another node in the partition's target whose memory is full, or null if none is. */
  fullReplicaOf(partition: PartitionId): NodeName | null {
    if (this.reportedAt.size === 0) return null;
    const { voters, learners } = desiredReplicas(this.directory.cluster(), partition);
    for (const [node, at] of this.reportedAt) {
      if (this.clock.monotonic() - at > validMs) this.reportedAt.delete(node);
      else if (voters.includes(node) || learners.includes(node)) return node;
    }
    return null;
  }

  private report(): void {
    const { directory, self } = this;
    if (directory.cluster().placement === undefined || !this.memory.isFull()) return;
    for (const node of directory.members().filter((member) => member !== self)) {
      this.peers.ask(node, 'replica', 'memory-full', { node: self }).catch(() => undefined);
    }
  }
}

export function replicaMemoryFullError(node: NodeName, partition: PartitionId): MetadError {
  const message = `the memory of node ${node}, which holds partition ${partition}, is nearly full: cannot add or enlarge records`;
  return new MetadError('STORAGE_FULL', message, {
    limit: 'memory',
    node,
    partition,
    retryAfterMs: validMs,
  });
}
