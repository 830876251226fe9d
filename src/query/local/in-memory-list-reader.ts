import { setImmediate as nextTurn } from 'node:timers/promises';
import { Injectable } from '@nestjs/common';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { BUILT_IN_DECLARATIONS } from '@metad/kinds';
import type { EqualityList } from '@metad/kinds/queries';
import { mayLackFieldDefaults } from '@metad/kinds/rules';
import {
  partsDelayingList,
  readIndexedPage,
  type IndexedPage,
  type IndexedPageRequest,
  type ListScope,
  type PartitionStateMachine,
} from '@metad/state-machine';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import { ReplicaLocator } from '../../consensus/replicas/replica-locator.js';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { MetricsRegistry } from '../../telemetry/metrics-registry.js';
import { ListIndexBuilder } from './list-index-builder.js';
import { listIndexMetrics } from './list-index-metrics.js';

/** Reads the pages of equality lists from this node's state machines. The tables answer whenever it cannot. */
@Injectable()
export class InMemoryListReader {
  private pages = 0;
  private turn: Promise<void> | null = null;

  constructor(
    private readonly machines: PartitionStateMachines,
    private readonly kinds: KnownKinds,
    private readonly builder: ListIndexBuilder,
    private readonly locator: ReplicaLocator,
    private readonly nodeInfo: LocalNodeInfo,
    metrics: MetricsRegistry,
  ) {
    metrics.expose(
      listIndexMetrics(
        () => this.pages,
        () => builder.countBytes(),
      ),
    );
  }

  /** Returns true if this node can serve all partitions from an index. Otherwise it builds what is missing. */
  prepare({ field }: EqualityList, partitions: readonly PartitionId[]): boolean {
    return this.servesAll(partitions) && this.builder.prepare(field, partitions);
  }

  /** Resolves in the next turn of the event loop, so that pages cannot keep Raft's messages waiting. */
  waitForTurn(): Promise<void> {
    return (this.turn ??= nextTurn().then(() => void (this.turn = null)));
  }

  /** Returns null if a replica or an index is missing, or if the page might show a part of a transaction. */
  readPage(
    list: EqualityList,
    partitions: readonly PartitionId[],
    scope: ListScope,
    request: Omit<IndexedPageRequest, 'isStoredAsListed'>,
  ): IndexedPage | null {
    if (!this.servesAll(partitions)) return null;
    const machines = partitions.map((partition) => this.machines.user(partition));
    if (machines.length > 1 && !machines.every((one) => this.showsWholeTransactions(one, scope)))
      return null;
    const stores = machines.map(({ records }) => records);
    const isStoredAsListed = this.isStoredAsListed(list.field.kind);
    const page = readIndexedPage(stores, list, { ...request, isStoredAsListed });
    if (page !== null) this.pages += 1;
    return page;
  }

  /** A starting node gets lists from its peers, while its replicas may still be replaying their logs. */
  private servesAll(partitions: readonly PartitionId[]): boolean {
    return (
      this.nodeInfo.state !== 'starting' &&
      partitions.every((one) => this.machines.has(one) && this.locator.isLocal(one))
    );
  }

  /**
   * A transaction that has committed in one partition needs its parts in the others. If this node has applied
   * those entries, and no part in the scope is still open, the page shows all of the transaction.
   */
  private showsWholeTransactions(machine: PartitionStateMachine, scope: ListScope): boolean {
    const { machines } = this;
    const { transactions } = machine;
    const hasAllParts = transactions
      .needs()
      .every(
        ({ partition, index }) =>
          machines.has(partition) && machines.user(partition).appliedIndex() >= index,
      );
    if (!hasAllParts || transactions.openPartCount === 0) return hasAllParts;
    const find = machine.lookup.bind(machine);
    return partsDelayingList(transactions, Infinity as LogIndex, scope, find).length === 0;
  }

  /**
   * Returns false if a record may lack a default, or have a field that is no longer declared. The node's
   * declarations count, because a partition adopts a changed kind only at its next write. A kind in
   * TypeScript can lose a field without a rewrite of its records.
   */
  private isStoredAsListed(name: string): boolean {
    if (BUILT_IN_DECLARATIONS.some(({ kind }) => kind === name)) return true;
    const { registry, builtIn } = this.kinds.now;
    return (
      builtIn.kind(name) === null &&
      registry.kind(name)?.declaration.dropped === undefined &&
      !mayLackFieldDefaults(name, registry)
    );
  }
}
