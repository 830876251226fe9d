import { Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { asNodeName, type PartitionId } from '@metad/foundation';
import { placementOf } from '@metad/state-machine';
import type { RecordScope } from '@metad/reads';
import type { Freshness, ReplicaAccess } from '../../events/replica-ports.js';
import { KindsRefresher } from '../kinds/kinds-refresher.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { ReplicaFreshnessMonitor } from '../replicas/replica-freshness-monitor.js';
import { ReplicaLocator } from '../replicas/replica-locator.js';
import { noLocalReplicaError } from '../replicas/replica-requests.js';

/** Connects the entry sources to this node's replicas and to those on other nodes. */
@Injectable()
export class EntryReplicaAccess implements ReplicaAccess {
  constructor(
    private readonly locator: ReplicaLocator,
    private readonly machines: PartitionStateMachines,
    private readonly directory: PartitionDirectory,
    private readonly kinds: KindsRefresher,
    private readonly raft: RaftNodeResources,
    private readonly freshnessMonitor: ReplicaFreshnessMonitor,
  ) {}

  get self(): string {
    return this.raft.node.self;
  }

  isLocal(partition: PartitionId): boolean {
    return this.locator.isLocal(partition);
  }

  hasHistory(partition: PartitionId): boolean {
    const placement = this.directory.known
      ? placementOf(this.directory.cluster(), partition)
      : null;
    if (placement === null) return this.isLocal(partition);
    return this.machines.has(partition) && placement.settled.includes(this.self);
  }

  hasLeader(partition: PartitionId): boolean {
    return this.raft.node.leaderOf(partition) !== null;
  }

  freshnessOf(partition: PartitionId): Freshness {
    return this.freshnessMonitor.freshnessOf(partition);
  }

  onLocalChange(listener: (partition: PartitionId) => void): void {
    this.locator.onLocalChange(listener);
  }

  onRemoved(listener: (partition: PartitionId) => void): void {
    this.machines.onRemoved(listener);
  }

  replicasOf(partition: PartitionId): readonly string[] {
    return this.locator.replicasOf(partition);
  }

  ask<Reply>(node: string, verb: string, body: object, timeoutMs: number): Promise<Reply> {
    return this.locator.askNode(asNodeName(node), null, 'entries', verb, body, timeoutMs);
  }

  countRecords(
    partition: PartitionId,
    namespace: string | null,
    kind: string | null,
  ): number | null {
    const { machines } = this;
    return machines.has(partition)
      ? machines.user(partition).records.countOf(kind, namespace)
      : null;
  }

  currentRecords(
    partition: PartitionId,
    namespace: string | null,
    kind: RecordScope['kind'],
  ): ReturnType<ReplicaAccess['currentRecords']> {
    if (!this.machines.has(partition)) throw noLocalReplicaError(partition);
    const machine = this.machines.user(partition);
    const image = machine.records.imageOf(kind, namespace);
    function* releasing<Item>(records: Iterable<Item>): Generator<Item> {
      try {
        yield* records;
      } finally {
        image.release();
      }
    }
    return {
      index: machine.appliedIndex(),
      term: machine.appliedTerm(),
      time: machine.logTime(),
      records: releasing(image.records()),
      unparsedRecords: releasing(image.unparsedRecords()),
      close: () => image.release(),
    };
  }

  kindsGeneration(): number {
    return this.kinds.known.now.generation;
  }

  async awaitKinds(generation: number): Promise<void> {
    if (this.kindsGeneration() < generation) await this.kinds.refresh();
    if (this.kindsGeneration() >= generation) return;
    throw new MetadError(
      'NO_LEADER',
      'this node has not yet learned the newest kind declarations',
      {
        retryAfterMs: 250,
      },
    );
  }
}
