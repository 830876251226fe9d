import { randomUUID } from 'node:crypto';
import type { BucketSettings } from '@metad/contract';
import { BucketError, ValueRejected } from './bucket-error.js';
import { batchKeysMax, type BucketFeed, type Confirmation } from './bucket-feed.js';
import { BucketIndex } from './bucket-index.js';
import { hashStoredValue, hashValue } from './bucket-mapping.js';
import type { BucketPorts, BucketStream, StreamState, WriterSettings } from './bucket-ports.js';
import { BucketStatusKey, knownRevisionsOf } from './bucket-status-key.js';
import { BulkWork } from './bulk-work.js';
import { MarkerPurger, purgesMax } from './marker-purger.js';
import {
  prepareStream,
  regainedSequencesMax,
  RESERVED_REVISIONS,
  type PreparedStream,
} from './prepare-stream.js';

/** The writer retries at most this many rejected values. One more fails its pass over the bucket. */
const rejectedValuesMax = 256;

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
  /** True during a rebuild that may purge delete markers of any age. */
  purgesAllMarkers: boolean;
  /** The last revision of the bucket's key in `metad_status`. */
  statusRevision: number;
  /** What endangered the bucket at its newest confirmation. */
  warning: string | null;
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

const isFull = (error: unknown): error is ValueRejected =>
  error instanceof ValueRejected && error.isFull;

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
  private readonly markers: MarkerPurger;
  /** The values that JetStream has rejected, which are tried again before every confirmation. */
  private readonly rejected = new Map<string, { value: string | null; error: ValueRejected }>();
  /** The last sequence that the stream must have. */
  private lastSequence: number;

  private constructor(
    private readonly stream: BucketStream,
    private readonly initialState: PreparedStream,
    private readonly statusKey: BucketStatusKey,
    private readonly history: PassHistory,
    private readonly ports: BucketPorts,
    private readonly settings: WriterSettings,
    private readonly signal: AbortSignal,
  ) {
    this.lastSequence = initialState.lastSequence;
    this.bulkWork = new BulkWork(ports, settings, signal);
    this.markers = new MarkerPurger(stream, initialState, this.index, signal);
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
    const stream = await ports.openStream(name);
    const existing = await stream.inspect();
    const status = await statusKey.claim(
      existing?.replicas ?? replicas,
      false,
      history.statusRevision,
    );
    history.confirmedAt ??= (status && Date.parse(status.confirmedAt)) || null;
    // A writer that has read the bucket knows its revisions more exactly than the status does.
    const used =
      history.index === null ? knownRevisionsOf(status, existing).used : status?.revision;
    history.highestSequence = Math.max(history.highestSequence, used ?? 0);
    signal.throwIfAborted();
    const known = { used: history.highestSequence, reserved: status?.reservedRevision };
    const state = await prepareStream(stream, replicas, ports.clock, known);
    return new BucketPass(stream, state, statusKey, history, ports, settings, signal);
  }

  /** Runs until the signal aborts or the pass fails, and throws the cause. */
  async run(onConfirmation: ConfirmationListener): Promise<never> {
    try {
      await this.readBucket();
      return await this.writeFeed(onConfirmation);
    } catch (error) {
      if (isFull(error) || (error instanceof BucketError && error.reason === 'limit'))
        error.message = this.markers.addAdvice(error.message);
      throw error;
    }
  }

  private async writeFeed(onConfirmation: ConfirmationListener): Promise<never> {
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
    const { index, history } = this;
    // On nats-server 2.9, a purge disturbs a running read, so the read begins again afterwards.
    while (!(await this.readEntries())) {
      await this.purgeMarkers();
      this.bulkWork.requireKeyLimit(index.size);
    }
    // A rebuild writes the remaining markers again, which restarts their age.
    if (history.isRebuildDue) await this.purgeMarkers();
    this.lastSequence = Math.max(this.lastSequence, index.newestRevision);
    await this.jumpIfDue();
    const lostSequences = history.highestSequence - this.lastSequence;
    this.planRewrite(lostSequences);
    // A missing marker was purged on purpose, unless the stream has lost other entries too.
    const hasLostMarkers = lostSequences > 0 || index.messages === 0;
    if (history.index !== null)
      for (const _ of index.addLostKeys(history.index, hasLostMarkers)) await this.pause();
    history.index = index;
  }

  /** Adds the stream's entries to the index. Returns false if it stops at the limit of keys. */
  private async readEntries(): Promise<boolean> {
    const { index, initialState } = this;
    let count = 0;
    for await (const { key, revision, value, storedAt } of this.stream.read(initialState)) {
      index.set(key, { revision, hash: hashStoredValue(value), isLeftover: true }, storedAt);
      if (++count % batchKeysMax !== 0) continue;
      if (index.size > this.settings.keysMax) return false;
      await this.bulkWork.pause(index.size);
    }
    return true;
  }

  /** The jump follows the read, because a watcher may have received the entries that it removes. */
  private async jumpIfDue(): Promise<void> {
    const { dueSequence } = this.initialState;
    if (dueSequence === null || dueSequence <= this.lastSequence) return;
    this.signal.throwIfAborted();
    await this.stream.startAt(dueSequence + 1);
    this.lastSequence = dueSequence;
    for (const _ of this.index.loseAllKeys()) await this.pause();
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
      await this.pause();
    }
  }

  /** Deletes the keys that have no record. The feed is read meanwhile, or its watch would be reset. */
  private async deleteLeftovers(feed: BucketFeed): Promise<void> {
    for (const keys of this.index.leftovers(batchKeysMax)) {
      await this.write(keys.map((key) => [key, null]));
      await this.write(feed.take().values);
      await this.pause();
    }
  }

  private async followChanges(
    feed: BucketFeed,
    onConfirmation: ConfirmationListener,
  ): Promise<never> {
    feed.requestConfirmation(0);
    for (;;) {
      const hasPurged = await this.markers.purgeBefore(this.markerExpiry(), purgesMax);
      const { values, confirmation } = hasPurged ? feed.take() : await feed.next();
      await this.write(values);
      if (confirmation === null) continue;
      onConfirmation(await this.confirm(confirmation));
      feed.requestConfirmation(this.settings.confirmationMs);
    }
  }

  /** Checks the stream, and writes the status. Returns the problem if the bucket may be behind. */
  private async confirm(confirmation: Confirmation): Promise<string | null> {
    const { index, history, rejected } = this;
    await this.write(Array.from(rejected, ([key, { value }]) => [key, value]));
    await this.makeRoom(index.size - this.settings.keysMax);
    const { replicas } = await this.compareStream();
    this.bulkWork.requireKeyLimit(index.size);
    for (const [key, { error }] of rejected) {
      const problem = `JetStream rejects the key ${key}: ${error.message}`;
      return error.isFull ? this.markers.addAdvice(problem) : problem;
    }
    if ('problem' in confirmation) return confirmation.problem;
    history.warning = await this.statusKey.checkReplicas(replicas);
    const status = {
      epoch: this.epoch,
      revision: index.newestRevision,
      confirmedAt: new Date(confirmation.confirmedAt).toISOString(),
      reservedRevision: history.highestSequence + RESERVED_REVISIONS,
    };
    await this.writeStatus(() => this.statusKey.write(status));
    history.confirmedAt = confirmation.confirmedAt;
    return null;
  }

  /** The status shares its account's limit with the bucket, so it too may need the markers' room. */
  private async writeStatus(write: () => Promise<void>): Promise<void> {
    for (;;) {
      this.signal.throwIfAborted();
      try {
        await write();
        this.history.statusRevision = this.statusKey.revision;
        return;
      } catch (error) {
        if (!isFull(error) || !(await this.makeRoom())) throw error;
      }
    }
  }

  private async compareStream(): Promise<StreamState> {
    const state = await this.stream.inspect();
    if (state === null) throw new BucketError('mismatch', 'the stream was deleted');
    const difference = this.describeDifference(state);
    if (difference !== null) throw new BucketError('mismatch', `the stream ${difference}`);
    return state;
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
    await this.writeStatus(() => this.statusKey.reserve(history.highestSequence, writes.length));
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
      } else if (outcome.reason instanceof ValueRejected) {
        rejected.set(key, { value, error: outcome.reason });
      } else failure ??= outcome.reason as Error;
    }
    if (failure !== null) throw failure;
    await this.handleRejections(writes);
  }

  /** Lets `write` repeat the writes for which room can be made. Throws if too many remain rejected. */
  private async handleRejections(writes: readonly Write[]): Promise<void> {
    const { rejected } = this;
    const withoutRoom = writes.filter(({ key }) => rejected.get(key)?.error.isFull);
    if (withoutRoom.length > 0 && (await this.makeRoom()))
      for (const { key } of withoutRoom) rejected.delete(key);
    if (rejected.size > rejectedValuesMax) for (const { error } of rejected.values()) throw error;
  }

  /** Ends a step of the work on all keys. Expired markers do not count towards the limit of keys. */
  private async pause(): Promise<void> {
    await this.makeRoom(this.index.size - this.settings.keysMax);
    await this.bulkWork.pause(this.index.size);
  }

  /** Purges every marker that may be purged. The index shrinks, so its limits do not apply. */
  private async purgeMarkers(): Promise<void> {
    while (await this.makeRoom()) await this.bulkWork.pause(0);
  }

  /** Purges about `count` markers. Returns false if none may be purged. */
  private makeRoom(count = batchKeysMax): Promise<boolean> {
    const time = this.history.purgesAllMarkers ? Infinity : this.markerExpiry();
    return this.markers.purgeBefore(time, count);
  }

  /** The markers from before this time have expired. */
  private markerExpiry(): number {
    return this.ports.clock.now() - this.settings.markerMs;
  }
}
