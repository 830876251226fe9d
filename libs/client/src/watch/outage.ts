import { MetadError, PartitionMap, type ProbeReply } from '@metad/contract';

/** The partitions that a probe of all namespaces has found unavailable, and the namespaces in them. */
export class Outage {
  static readonly NONE = new Outage([], null);

  private constructor(
    /** In ascending order. */
    readonly partitions: readonly number[],
    private readonly map: PartitionMap | null,
  ) {}

  static from({ unavailable, map }: ProbeReply): Outage {
    return map === undefined ? Outage.NONE : new Outage(unavailable, PartitionMap.from(map));
  }

  get isEmpty(): boolean {
    return this.partitions.length === 0;
  }

  equals(other: Outage): boolean {
    return this.partitions.join() === other.partitions.join();
  }

  /** Returns true if every partition of `other` is part of this outage. */
  covers(other: Outage): boolean {
    return other.partitions.every((partition) => this.partitions.includes(partition));
  }

  /** Returns true if the namespace is gathered in an unavailable partition. */
  holdsAllOf(namespace: string): boolean {
    const partition = this.map?.gatheredPartition(namespace) ?? null;
    return partition !== null && this.partitions.includes(partition);
  }

  /** Returns true if an unavailable partition can have records of the namespace. */
  mayHoldPartOf(namespace: string): boolean {
    return this.map?.isGathered(namespace) === false || this.holdsAllOf(namespace);
  }

  /** Returns an error whose message names the partitions, and continues with `consequence`. */
  toError(consequence: string): MetadError {
    const list = this.partitions.join(', ');
    const subject =
      this.partitions.length === 1 ? `partition ${list} is` : `partitions ${list} are`;
    return new MetadError('NO_LEADER', `${subject} unavailable, so ${consequence}`, {
      unavailablePartitions: [...this.partitions],
    });
  }
}
