import {
  PartitionMap,
  type PartitionMapData,
  type RoutingKeyHash,
  type NatsSubjectBuilders,
} from '@metad/contract';
import type { Clock, PartitionId } from '@metad/foundation';
import { readReply, type NatsRequester } from '@metad/wire';

const fetchTimeoutMs = 2_000;
const retryWaitMs = 1_000;
const deniedWaitMs = 60_000;
const freshMs = 10_000;

/**
 * The last two tokens of the subject on which the client requests the partition map:
 * `metad.v1.admin._any.cluster.map`. The request is `{}` and the reply is `{ incarnation, map, …
 * }`.
 */
const NOUN = 'cluster';
const VERB = 'map';

/**
 * The client's copy of the partition map. It is fetched in the background, and again when a node
 * reports that a partition has moved. While there is no map (not fetched yet, or forbidden by the
 * broker), requests go to any node, which forwards them at the cost of one extra hop.
 */
export class PartitionMapCache {
  private map: PartitionMap | null = null;
  private incarnation: unknown = null;
  private fetching: Promise<void> | null = null;
  private fetchedAt = 0;
  private notBefore = 0;
  private leadersDeniedUntil = 0;
  /** Number of times the partition map was fetched, for statistics. */
  refreshes = 0;

  constructor(
    private readonly requester: NatsRequester,
    private readonly subjects: NatsSubjectBuilders,
    private readonly clock: Clock,
  ) {}

  /**
   * Returns the partition of a gathered namespace, or else the owner of the key's hash. Returns null
   * if the partition is not known, or if the broker forbids calling partition leaders directly.
   */
  partitionOf(point: RoutingKeyHash | null, namespace: string): PartitionId | null {
    if (this.map === null) {
      void this.refresh();
      return null;
    }
    if (this.clock.monotonic() < this.leadersDeniedUntil) return null;
    return (
      this.map.gatheredPartition(namespace) ?? (point === null ? null : this.map.ownerOf(point))
    );
  }

  /** Returns false until the partition map is loaded. */
  isGathered(namespace: string): boolean {
    return this.map?.isGathered(namespace) === true;
  }

  /** Called when a partition has no leader, because a restore may have removed that partition. */
  refreshIfOld(): void {
    if (this.clock.monotonic() - this.fetchedAt >= freshMs) void this.refresh();
  }

  /** The partition map, even if the broker forbids calling the leaders. Null until it is loaded. */
  get current(): PartitionMap | null {
    return this.map;
  }

  get generation(): number | null {
    return this.map?.generation ?? null;
  }

  /** Fetches the partition map. At most one fetch runs at a time, with a pause after a failure. */
  refresh(): Promise<void> {
    if (this.clock.monotonic() < this.notBefore) return Promise.resolve();
    this.fetching ??= this.fetch().finally(() => {
      this.fetching = null;
    });
    return this.fetching;
  }

  /**
   * Stops sending requests directly to partition leaders for one minute. Called when the NATS
   * broker denies such a request.
   */
  leadersDenied(): void {
    this.leadersDeniedUntil = this.clock.monotonic() + deniedWaitMs;
  }

  /**
   * Allows partition map fetches and direct requests to leaders again. Called after a reconnect,
   * because the new NATS server may permit what the previous server denied.
   */
  reconsider(): void {
    this.notBefore = 0;
    this.leadersDeniedUntil = 0;
  }

  private async fetch(): Promise<void> {
    const subject = this.subjects.admin('_any', NOUN, VERB);
    const outcome = await this.requester.request(subject, '{}', fetchTimeoutMs);
    if (outcome.kind === 'reply' && this.adopt(readReply(outcome.message.data))) return;
    const denied = outcome.kind === 'noResponders' && outcome.reason === 'forbidden';
    this.notBefore = this.clock.monotonic() + (denied ? deniedWaitMs : retryWaitMs);
  }

  private adopt(reply: ReturnType<typeof readReply>): boolean {
    if (reply instanceof Error || typeof reply['map'] !== 'object') return false;
    try {
      const map = PartitionMap.from(reply['map'] as PartitionMapData);
      // Keep the current partition map if a lagging node returns an older generation. After a
      // cluster restore, accept any map, because generation numbers start again.
      const older = this.map !== null && map.generation < this.map.generation;
      if (!older || reply['incarnation'] !== this.incarnation) this.map = map;
      this.incarnation = reply['incarnation'];
      this.fetchedAt = this.clock.monotonic();
      this.refreshes += 1;
      return true;
    } catch {
      // This client cannot parse the partition map, which may have a newer format. Without a map,
      // requests go to an arbitrary node, which forwards them.
      return false;
    }
  }
}
