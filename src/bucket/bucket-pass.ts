import { randomUUID } from 'node:crypto';
import type { BucketSettings } from '@metad/contract';
import { BucketError, ValueRejected } from './bucket-error.js';
import { batchKeysMax, type BucketFeed, type Confirmation } from './bucket-feed.js';
import { BucketIndex } from './bucket-index.js';
import { hashStoredValue, hashValue } from './bucket-mapping.js';
import type { BucketPorts, BucketStream, StreamState, WriterSettings } from './bucket-ports.js';
import { BucketStatusKey } from './bucket-status-key.js';
import { BulkWork } from './bulk-work.js';
import { prepareStream } from './prepare-stream.js';

/** If the stream has lost at most this many sequences, keys are rewritten until it is past them. */
const regainedSequencesMax = 100_000;
/** The writer retries at most this many rejected values. One more fails its pass over the bucket. */
const rejectedValuesMax = 256;
/** The number of delete markers that are purged between two rounds. */
const purgesMax = 16;

/** What a writer remembers from one pass to the next. None of it decides what a key's value is. */
export interface PassHistory {
  /** The index of the newest pass that has read the bucket. */
  index: BucketIndex | null;
  /** The highest revision that a watcher of the bucket may have received. */
  highestSequence: number;
  /** Entries up to this revision are written again even if they are right. */
  rewriteThrough: number;
  /** Makes the next pass write every entry again. */
  isRebuildDue: boolean;
  /** The time of the bucket's newest confirmation, which may be that of another node. */
  confirmedAt: number | null;
}

/** Receives null after each confirmation, and otherwise the reason why there was none. */
type ConfirmationListener = (problem: string | null) => void;

interface Write {
  readonly key: string;
  readonly value: string | null;
  readonly hash: number | null;
}

/**
 * Makes a bucket equal to its records and keeps it so, until something unexpected happens.
 *
 * JetStream can lose acknowledged writes, so no stored position is trusted. A pass reads the whole
 * bucket, and only then takes a linearizable snapshot. Every write expects the key's revision. A
 * writer's values are thus newer than the revisions that it expects, and a former writer that was
 * frozen cannot move a key back.
 *
 * The stream's last sequence would not do as the expectation: after one rejected write, the next
 * write of the round could match it.
 */
export class BucketPass {
  private readonly epoch = randomUUID();
  private readonly index = new BucketIndex();
  private readonly bulkWork: BulkWork;
  /** The values that JetStream has rejected, which are tried again before every confirmation. */
  private readonly rejected = new Map<string, { value: string | null; reason: string }>();
  /** The last sequence that the stream must have. */
  private lastSequence: number;

  private constructor(
    private readonly stream: BucketStream,
    private readonly initialState: StreamState,
    private readonly statusKey: BucketStatusKey,
    private readonly history: PassHistory,
    private readonly ports: BucketPorts,
    private readonly settings: WriterSettings,
    private readonly signal: AbortSignal,
  ) {
    this.lastSequence = initialState.lastSequence;
    this.bulkWork = new BulkWork(ports, settings, signal);
  }

  /** Checks that this incarnation owns the bucket, and creates what is missing in JetStream. */
  static async prepare(
    { name, replicas = 1 }: BucketSettings,
    history: PassHistory,
    ports: BucketPorts,
    settings: WriterSettings,
    signal: AbortSignal,
  ): Promise<BucketPass> {
    const statusKey = await BucketStatusKey.open(name, ports);
    const status = await statusKey.claim(replicas, false);
    history.confirmedAt ??= (status && Date.parse(status.confirmedAt)) || null;
    history.highestSequence = Math.max(history.highestSequence, status?.revision ?? 0);
    signal.throwIfAborted();
    const stream = await ports.openStream(name);
    const state = await prepareStream(stream, replicas, ports.clock, history.highestSequence);
    return new BucketPass(stream, state, statusKey, history, ports, settings, signal);
  }

  /** Runs until the signal aborts or the pass fails, and throws the cause. */
  async run(onConfirmation: ConfirmationListener): Promise<never> {
    await this.readBucket();
    const feed = await this.ports.openFeed();
    const abort = (): void => feed.end(this.signal.reason as BucketError);
    this.signal.addEventListener('abort', abort);
    try {
      this.signal.throwIfAborted();
      await this.writeSnapshot(feed);
      await this.deleteLeftovers(feed);
      return await this.followChanges(feed, onConfirmation);
    } finally {
      this.signal.removeEventListener('abort', abort);
      feed.end();
    }
  }

  private async readBucket(): Promise<void> {
    const { index, history, initialState, bulkWork } = this;
    let count = 0;
    for await (const { key, revision, value, storedAt } of this.stream.read(initialState)) {
      index.set(key, { revision, hash: hashStoredValue(value), isLeftover: true }, storedAt);
      if (++count % batchKeysMax === 0) await bulkWork.pause(index.size);
    }
    this.lastSequence = Math.max(this.lastSequence, index.newestRevision);
    const lostSequences = history.highestSequence - this.lastSequence;
    this.planRewrite(lostSequences);
    // A missing marker was purged on purpose, unless the stream has lost other entries too.
    const hasLostMarkers = lostSequences > 0 || index.messages === 0;
    if (history.index !== null)
      for (const _ of index.addLostKeys(history.index, hasLostMarkers))
        await bulkWork.pause(index.size);
    history.index = index;
  }

  /**
   * A running watcher skips every revision up to the last one that it has received. After lost writes,
   * all keys are therefore written until their revisions exceed those that were lost.
   */
  private planRewrite(lostSequences: number): void {
    const { history, lastSequence } = this;
    const regains = lostSequences > 0 && lostSequences <= regainedSequencesMax;
    if (!regains) history.highestSequence = lastSequence;
    history.rewriteThrough =
      regains || history.isRebuildDue
        ? history.highestSequence
        : Math.min(history.rewriteThrough, lastSequence);
    history.isRebuildDue = false;
  }

  private async writeSnapshot(feed: BucketFeed): Promise<void> {
    for (;;) {
      const { values, endsSnapshot } = await feed.next();
      await this.write(values);
      if (endsSnapshot) return;
      await this.bulkWork.pause(this.index.size);
    }
  }

  /** Deletes the keys that have no record. The feed is read meanwhile, or its watch would be reset. */
  private async deleteLeftovers(feed: BucketFeed): Promise<void> {
    for (const keys of this.index.leftovers(batchKeysMax)) {
      await this.write(keys.map((key) => [key, null]));
      await this.write(feed.take().values);
      await this.bulkWork.pause(this.index.size);
    }
  }

  private async followChanges(
    feed: BucketFeed,
    onConfirmation: ConfirmationListener,
  ): Promise<never> {
    feed.requestConfirmation(0);
    for (;;) {
      const hasPurged = await this.purgeOldMarkers();
      const { values, confirmation } = hasPurged ? feed.take() : await feed.next();
      await this.write(values);
      if (confirmation === null) continue;
      onConfirmation(await this.confirm(confirmation));
      feed.requestConfirmation(this.settings.confirmationMs);
    }
  }

  /** Checks the stream, and writes the status. Returns the problem if the bucket may be behind. */
  private async confirm(confirmation: Confirmation): Promise<string | null> {
    const { index, rejected } = this;
    await this.write(Array.from(rejected, ([key, { value }]) => [key, value]));
    await this.compareStream();
    this.bulkWork.requireKeyLimit(index.size);
    for (const [key, { reason }] of rejected) return `JetStream rejects the key ${key}: ${reason}`;
    if ('problem' in confirmation) return confirmation.problem;
    this.signal.throwIfAborted();
    await this.statusKey.write({
      epoch: this.epoch,
      revision: index.newestRevision,
      confirmedAt: new Date(confirmation.confirmedAt).toISOString(),
    });
    this.history.confirmedAt = confirmation.confirmedAt;
    return null;
  }

  private async compareStream(): Promise<void> {
    const state = await this.stream.inspect();
    const difference = state === null ? 'was deleted' : this.describeDifference(state);
    if (difference !== null) throw new BucketError('mismatch', `the stream ${difference}`);
  }

  private describeDifference({ created, lastSequence, messages }: StreamState): string | null {
    if (created !== this.initialState.created) return 'was created again';
    if (lastSequence !== this.lastSequence)
      return `ends at sequence ${lastSequence} instead of ${this.lastSequence}`;
    if (messages !== this.index.messages)
      return `has ${messages} messages instead of ${this.index.messages}`;
    return null;
  }

  /** Writes those of the values that the bucket lacks. A null value deletes its key. */
  private async write(values: Iterable<readonly [string, string | null]>): Promise<void> {
    const { index, rejected } = this;
    let writes: Write[] = [];
    for (const [key, value] of values) {
      index.keep(key);
      rejected.delete(key);
      writes.push({ key, value, hash: hashValue(value) });
    }
    for (;;) {
      writes = writes.filter((write) => !rejected.has(write.key) && !this.isStored(write));
      if (writes.length === 0) return;
      // A replicated stream of nats-server 2.9 fails its first write after `startAt`, and does not
      // answer the writes that were sent with it.
      await this.writeRound(index.messages === 0 ? writes.slice(0, 1) : writes);
    }
  }

  private isStored({ key, hash }: Write): boolean {
    const entry = this.index.get(key);
    if (entry === undefined) return hash === null;
    return entry.hash === hash && entry.revision > this.history.rewriteThrough;
  }

  /** Sends writes of distinct keys together, and waits for all of their outcomes. */
  private async writeRound(writes: readonly Write[]): Promise<void> {
    const { index, history, rejected } = this;
    this.signal.throwIfAborted();
    const outcomes = await Promise.allSettled(
      writes.map(({ key, value }) => this.stream.put(key, value, index.get(key)?.revision ?? 0)),
    );
    const now = this.ports.clock.now();
    let failure: Error | null = null;
    for (const [at, outcome] of outcomes.entries()) {
      const { key, value, hash } = writes[at] as Write;
      if (outcome.status === 'fulfilled') {
        const revision = outcome.value;
        index.set(key, { revision, hash, isLeftover: false }, now);
        history.highestSequence = Math.max(history.highestSequence, revision);
        this.lastSequence += 1;
        if (revision === this.lastSequence) continue;
        const message = `a write got revision ${revision} instead of ${this.lastSequence}`;
        failure ??= new BucketError('mismatch', message);
      } else if (outcome.reason instanceof ValueRejected && rejected.size < rejectedValuesMax) {
        rejected.set(key, { value, reason: outcome.reason.message });
      } else failure ??= outcome.reason as Error;
    }
    if (failure !== null) throw failure;
  }

  /** Purges some of the markers that have reached their age. Returns false if there are none. */
  private async purgeOldMarkers(): Promise<boolean> {
    const { index, stream } = this;
    const keys = index.markersBefore(this.ports.clock.now() - this.settings.markerMs, purgesMax);
    if (keys.length === 0 || !stream.canPurgeKeys(this.initialState)) return false;
    this.signal.throwIfAborted();
    const purge = async (key: string): Promise<void> => {
      if (!(await stream.purge(key, index.get(key)?.revision ?? 0)))
        throw new BucketError('conflict', `the delete marker of ${key} has been replaced`);
      index.removeMarker(key);
    };
    await Promise.all(keys.map(purge));
    return true;
  }
}
