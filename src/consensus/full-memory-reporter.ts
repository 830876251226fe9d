import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import { CLOCK, NODE_NAME } from '../common/tokens.js';
import { PeerAdminClient } from './membership/peer-admin-client.js';
import { PartitionDirectory } from './partition-directory.js';
import { MemoryPressureDetector } from '../limits/memory/memory-pressure-detector.js';

/** Interval at which a node whose memory is full tells the other members so. */
const reportMs = 500;

/**
 * Reports this node's full memory to members of release 0.6, which do not read it from the Raft
 * heartbeats. They use the report only in a cluster with a replication factor.
 */
@Injectable()
export class FullMemoryReporter implements OnModuleInit, OnModuleDestroy {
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

  private report(): void {
    const { directory, self } = this;
    if (directory.cluster().placement === undefined || !this.memory.isFull()) return;
    for (const node of directory.members().filter((member) => member !== self)) {
      this.peers.ask(node, 'replica', 'memory-full', { node: self }).catch(() => undefined);
    }
  }
}
