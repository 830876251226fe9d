import { Inject, Injectable } from '@nestjs/common';
import { formatByteSize, type Clock } from '@metad/foundation';
import type { KindChangeGrowth } from '@metad/state-machine';
import { CLOCK, NODE_NAME } from '../../common/tokens.js';
import { PeerAdminClient } from '../membership/peer-admin-client.js';
import { PartitionDirectory } from '../partition-directory.js';
import { HeadroomMeter, type Headroom } from './headroom-meter.js';

const refreshMs = 250;
const replyMsMax = 1_000;
/**
 * Callers wait for a refresh only if the reports are this old, so a silent node delays only the
 * first call.
 */
const awaitedAfterMs = 2_000;
/** A node that is short of memory may answer late, so its last report counts for this long. */
const validMs = 60_000;
/** The record heap holds up to one byte of garbage for every two bytes of records. */
const memoryPerByte = 1.5;
/** A new snapshot is written before the previous one is removed. */
const diskPerByte = 2;

export interface Shortage {
  readonly node: string;
  readonly limit: 'memory' | 'disk';
}

/**
 * Knows how much memory and disk space each member has left. Every replica must apply what a leader
 * writes, so the leader's own headroom does not suffice. The members are asked only while a change
 * of a kind needs the answer. A member that does not reply, such as one of release 0.5, sets no limit.
 */
@Injectable()
export class ClusterHeadroom {
  private readonly reports = new Map<string, { headroom: Headroom; at: number }>();
  private refreshing: Promise<void> | null = null;
  private refreshedAt = -Infinity;

  constructor(
    @Inject(HeadroomMeter) private readonly meter: Pick<HeadroomMeter, 'read'>,
    @Inject(PartitionDirectory) private readonly directory: Pick<PartitionDirectory, 'members'>,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
    @Inject(NODE_NAME) private readonly self: string,
    @Inject(CLOCK) private readonly clock: Pick<Clock, 'monotonic'>,
  ) {}

  /**
   * Lists the shortages of the nodes that have a replica of `partition`, or of any partition for
   * null.
   */
  async shortagesOf(partition: number | null): Promise<Shortage[]> {
    const shortages: Shortage[] = [];
    for (const [node, { memoryBytes, diskBytes, partitions }] of await this.read()) {
      if (partition === null ? partitions.length === 0 : !partitions.includes(partition)) continue;
      if (diskBytes <= 0) shortages.push({ node, limit: 'disk' });
      if (memoryBytes <= 0) shortages.push({ node, limit: 'memory' });
    }
    return shortages;
  }

  /** Returns the reason why the growth of some partitions does not fit a member, or null if it fits all. */
  async findExcess(
    growths: ReadonlyMap<number, KindChangeGrowth>,
    partitionCount: number,
  ): Promise<string | null> {
    const sum = (partitions: readonly number[], of: keyof KindChangeGrowth): number =>
      partitions.reduce((total, one) => total + (growths.get(one)?.[of] ?? 0), 0);
    const claimBytesPerPartition = sum([...growths.keys()], 'claimBytes') / partitionCount;
    for (const [node, { memoryBytes, diskBytes, partitions }] of await this.read()) {
      const bytes = sum(partitions, 'recordBytes') + claimBytesPerPartition * partitions.length;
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

  private async read(): Promise<[string, Headroom][]> {
    const ageMs = this.clock.monotonic() - this.refreshedAt;
    if (ageMs >= refreshMs) this.refreshing ??= this.refresh();
    if (ageMs >= awaitedAfterMs) await this.refreshing;
    const members: readonly string[] = this.directory.members();
    const known: [string, Headroom][] = [[this.self, this.meter.read()]];
    for (const [node, { headroom, at }] of this.reports) {
      if (members.includes(node) && this.clock.monotonic() - at < validMs)
        known.push([node, headroom]);
      else this.reports.delete(node);
    }
    return known;
  }

  private async refresh(): Promise<void> {
    const ask = async (node: string): Promise<void> => {
      const headroom = await this.peers.askOrNull<Headroom>(
        node,
        'kind',
        'headroom',
        {},
        replyMsMax,
      );
      if (headroom !== null) this.reports.set(node, { headroom, at: this.clock.monotonic() });
    };
    const others = this.directory.members().filter((node) => node !== this.self);
    await Promise.allSettled(others.map(ask));
    this.refreshedAt = this.clock.monotonic();
    this.refreshing = null;
  }
}
