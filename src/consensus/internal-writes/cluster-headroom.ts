import { Inject, Injectable } from '@nestjs/common';
import { asPartitionId, formatByteSize, type NodeName } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import type { KindChangeGrowth } from '@metad/state-machine';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { RAFT_NODE } from '../raft/raft-node-resources.js';
import { isHolder } from '../replica-holders.js';
import { HeadroomMeter, type Headroom } from './headroom-meter.js';

type Room = Omit<Headroom, 'recentRequestMs'>;

const replyMsMax = 1_000;
/** The record heap holds up to one byte of garbage for every two bytes of records. */
const memoryPerByte = 1.5;
/** A new snapshot is written before the previous one is removed. */
const diskPerByte = 2;

export interface Shortage {
  readonly node: string;
  readonly limit: 'memory' | 'disk';
}

/**
 * Checks the memory and disk space of the members for the cluster's own writes. Every replica must
 * apply what a leader writes, so the leader's own headroom does not suffice. Shortages come from the
 * Raft node's record of its peers. Exact amounts are requested when they are needed, and not kept.
 */
@Injectable()
export class ClusterHeadroom {
  constructor(
    @Inject(HeadroomMeter) private readonly meter: Pick<HeadroomMeter, 'read'>,
    @Inject(PartitionDirectory)
    private readonly directory: Pick<PartitionDirectory, 'members' | 'cluster' | 'map'>,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
    @Inject(RAFT_NODE)
    private readonly raft: Pick<RaftNode, 'self' | 'resourcesOf'>,
  ) {}

  /**
   * Lists the shortages of the nodes that have a replica of `partition`, or of any partition for
   * null.
   */
  shortagesOf(partition: number | null): Shortage[] {
    const holds = (node: NodeName): boolean =>
      partition === null
        ? this.partitionsOf(node).length > 0
        : isHolder(this.directory.cluster(), asPartitionId(partition), node);
    return this.directory
      .members()
      .flatMap((node) => this.limitsReachedBy(node).map((limit) => ({ node, limit })))
      .filter(({ node }) => holds(node));
  }

  /** Returns the reason why the growth of some partitions does not fit a member, or null if it fits all. */
  async findExcess(
    growths: ReadonlyMap<number, KindChangeGrowth>,
    partitionCount: number,
  ): Promise<string | null> {
    const sum = (partitions: readonly number[], of: keyof KindChangeGrowth): number =>
      partitions.reduce((total, one) => total + (growths.get(one)?.[of] ?? 0), 0);
    const all = [...growths.keys()];
    const spreadClaimBytes = sum(all, 'claimBytes') - sum(all, 'gatheredClaimBytes');
    for (const [node, { memoryBytes, diskBytes, partitions }] of await this.askAll()) {
      const bytes =
        sum(partitions, 'recordBytes') +
        sum(partitions, 'gatheredClaimBytes') +
        (spreadClaimBytes * partitions.length) / partitionCount;
      const needs = [
        ['memory', bytes * memoryPerByte, memoryBytes],
        ['disk space', bytes * diskPerByte + sum(partitions, 'logBytes'), diskBytes],
      ] as const;
      for (const [resource, needed, left] of needs) {
        if (needed <= left) continue;
        return `the change needs at least ${formatByteSize(Math.ceil(needed))} of ${resource} on node ${node}, which has ${formatByteSize(left)} left above its reserve; delete records or add ${resource}`;
      }
    }
    return null;
  }

  private limitsReachedBy(node: NodeName): Shortage['limit'][] {
    const { diskSpace = 'enough', isMemoryFull = false } = this.raft.resourcesOf(node) ?? {};
    const limits: Shortage['limit'][] = diskSpace === 'enough' ? [] : ['disk'];
    return isMemoryFull ? [...limits, 'memory'] : limits;
  }

  private partitionsOf(node: NodeName): number[] {
    const { directory } = this;
    return directory
      .map()
      .partitions()
      .filter((partition) => isHolder(directory.cluster(), partition, node));
  }

  private askAll(): Promise<(readonly [NodeName, Room])[]> {
    const ask = async (node: NodeName) => [node, await this.headroomOf(node)] as const;
    return Promise.all(this.directory.members().map(ask));
  }

  /** A member that does not reply is limited only by the shortages that it reported last. */
  private async headroomOf(node: NodeName): Promise<Room> {
    if (node === this.raft.self) return this.meter.read();
    const reply = await this.peers
      .askOrNull<Headroom>(node, 'kind', 'headroom', {}, replyMsMax)
      .catch(() => null);
    const limits = this.limitsReachedBy(node);
    return (
      reply ?? {
        memoryBytes: limits.includes('memory') ? 0 : Infinity,
        diskBytes: limits.includes('disk') ? 0 : Infinity,
        partitions: this.partitionsOf(node),
      }
    );
  }
}
