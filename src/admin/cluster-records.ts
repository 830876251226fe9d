import { Injectable } from '@nestjs/common';
import { asPartitionId, type PartitionId, mapInGroups } from '@metad/foundation';
import type { NamespaceRecordUsage } from '@metad/state-machine';
import { z } from 'zod';
import { LeaderWaitQueue } from '../command/leader-wait-queue.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import { requireLocalMachine } from '../consensus/replicas/local-machine.js';
import { ReplicaLocator } from '../consensus/replicas/replica-locator.js';
import { BrokerLimits } from '../transport/nats/broker-limits.js';
import { PeerOperation } from './admin-operation.js';
import { partitionNumberSchema } from './schemas.js';

/** Upper bound on the size of one namespace's entry in a page of usage figures. */
const usageEntryBytesMax = 128;
const recordsMax = 1_000;

const partition = partitionNumberSchema.transform(asPartitionId);
const usageBody = z.strictObject({ partition, after: z.string().max(64) });
const existBody = z.strictObject({
  partition,
  kind: z.string().max(255),
  records: z.array(z.object({ namespace: z.string(), id: z.string() })).max(recordsMax),
});

type RecordName = z.infer<typeof existBody>['records'][number];
type UsageByNamespace = ReadonlyMap<string, NamespaceRecordUsage>;

interface UsagePage {
  readonly items: readonly (readonly [namespace: string, usage: NamespaceRecordUsage])[];
  readonly hasMore: boolean;
}

/**
 * Answers questions about the records of all partitions, each from one of its replicas. A call
 * throws NO_LEADER if a partition has no replica that answers.
 */
@Injectable()
export class ClusterRecords {
  constructor(
    private readonly machines: PartitionStateMachines,
    private readonly directory: PartitionDirectory,
    private readonly locator: ReplicaLocator,
    private readonly leaderWaitQueue: LeaderWaitQueue,
    private readonly broker: BrokerLimits,
  ) {}

  /** Returns, for each partition, the number and size of the records of each namespace. */
  usage(): Promise<{ shares: UsageByNamespace }[]> {
    return this.forEachPartition(async (id) => ({ shares: await this.usageOf(id) }));
  }

  /** Returns those of the given records of a kind that exist in any partition. */
  async existing<Name extends RecordName>(kind: string, records: readonly Name[]): Promise<Name[]> {
    if (records.length === 0) return [];
    const names = records.map(({ namespace, id }) => ({ namespace, id }));
    const answers = await this.forEachPartition((id) => {
      const body = { partition: id, kind, records: names };
      return this.locator.runOnReplica(id, ['replica', 'records-exist', body], () =>
        this.exist(body),
      );
    });
    return records.filter((_, at) => answers.some(({ items }) => items[at]));
  }

  /** Returns the usage of the namespaces whose names follow `after`, in the order of the names. */
  @PeerOperation('replica.usage', usageBody)
  usagePage(body: z.infer<typeof usageBody>): UsagePage {
    this.locator.requireStarted();
    const { shares } = requireLocalMachine(this.machines, body.partition).records;
    const count = Math.max(1, Math.floor(this.broker.pageBytesMax / usageEntryBytesMax));
    const rest = [...shares]
      .filter(([name]) => name > body.after)
      .sort(([a], [b]) => (a < b ? -1 : 1));
    const items = rest
      .slice(0, count)
      .map(([name, { records, bytes }]) => [name, { records, bytes }] as const);
    return { items, hasMore: rest.length > count };
  }

  @PeerOperation('replica.records-exist', existBody)
  existForPeer(body: z.infer<typeof existBody>): { items: boolean[] } {
    this.locator.requireStarted();
    return this.exist(body);
  }

  private exist(body: z.infer<typeof existBody>): { items: boolean[] } {
    const { records } = requireLocalMachine(this.machines, body.partition);
    return {
      items: body.records.map(
        ({ namespace, id }) => records.get(body.kind, namespace, id) !== null,
      ),
    };
  }

  private async usageOf(id: PartitionId): Promise<UsageByNamespace> {
    if (this.locator.isLocal(id)) return requireLocalMachine(this.machines, id).records.shares;
    const shares = new Map<string, NamespaceRecordUsage>();
    for (let after = '', hasMore = true; hasMore;) {
      const page = await this.locator.ask<UsagePage>(id, 'replica', 'usage', {
        partition: id,
        after,
      });
      for (const [namespace, usage] of page.items) shares.set(namespace, usage);
      after = page.items.at(-1)?.[0] ?? after;
      hasMore = page.hasMore;
    }
    return shares;
  }

  private forEachPartition<Result>(ask: (id: PartitionId) => Promise<Result>): Promise<Result[]> {
    const partitions = this.directory.map().partitions();
    return mapInGroups(partitions, (id) => this.leaderWaitQueue.withRetries(() => ask(id)));
  }
}
