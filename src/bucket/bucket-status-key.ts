import { z } from 'zod';
import type { DeclaredBuckets } from '@metad/state-machine';
import { parseJson } from '@metad/foundation';
import { BucketError } from './bucket-error.js';
import type { BucketPorts, BucketStream, StreamState } from './bucket-ports.js';
import { prepareStream, RESERVED_REVISIONS, type KnownRevisions } from './prepare-stream.js';

/** The bucket that holds the status of each other bucket, under that bucket's name. */
export const STATUS_BUCKET = 'metad_status';
/**
 * A status outlives its declaration, and is the only record that a removed bucket has had revisions.
 * This key says that such records may have been lost. No bucket can have its name. While the key
 * exists, no declaration counts as a first one. An operator may delete the key when no watcher of a
 * removed bucket is left.
 */
const LOSS_KEY = STATUS_BUCKET;
/** The `confirmedAt` of a bucket that its owner has not confirmed yet. */
const NEVER = new Date(0).toISOString();
const claimAttemptsMax = 5;

const statusSchema = z.object({
  incarnation: z.string().max(64),
  /** Changes with every pass. Readers then watch afresh, because they may have missed a repair. */
  epoch: z.string(),
  /** At this revision, the bucket has every write that was acknowledged before `confirmedAt`. */
  revision: z.int().min(0),
  confirmedAt: z.iso.datetime(),
  /** No entry has a higher revision, so a lost stream continues here. Release 0.7 omits the field. */
  reservedRevision: z.int().min(0).optional(),
});

export type BucketStatus = z.infer<typeof statusSchema>;

const UNCONFIRMED = { epoch: '', revision: 0, confirmedAt: NEVER };
/** Stands for a value that metad cannot have written, and that therefore has another owner. */
const UNREADABLE: BucketStatus = { incarnation: '?', ...UNCONFIRMED };

/** Returns what a status says about the revisions of its bucket, whose stream now has `state`. */
export function knownRevisionsOf(
  status: BucketStatus | null,
  state: StreamState | null,
): KnownRevisions {
  const { revision, confirmedAt, reservedRevision: reserved } = status ?? UNREADABLE;
  // A reservation begins at a revision that the stream has reached.
  const reached = Math.max(revision, (reserved ?? 0) - RESERVED_REVISIONS);
  const isIntact =
    state !== null &&
    state.lastSequence >= reached &&
    (confirmedAt === NEVER || Date.parse(state.created) <= Date.parse(confirmedAt));
  // Any reserved revision may be among the lost ones.
  return { used: isIntact ? reached : Math.max(reached, reserved ?? 0), reserved };
}

/** A removed bucket accounts for two changes and no declaration, as do two changes of other buckets. */
const mayHaveRemovedBucket = ({ revision, items }: DeclaredBuckets): boolean =>
  revision - items.length >= 2;

/** Returns true unless the stream has entries from after a jump, which precedes the first status. */
const isNew = (state: StreamState | null): boolean =>
  state === null || state.messages === 0 || state.lastSequence <= RESERVED_REVISIONS;

/** Reads and writes one bucket's entry in `metad_status`, which names the owning incarnation. */
export class BucketStatusKey {
  /** The revision of the key when this object last read or wrote it. */
  revision = 0;
  /** The status that this object last claimed or wrote. */
  private owned: Omit<BucketStatus, 'incarnation'> = UNCONFIRMED;

  private constructor(
    private readonly stream: BucketStream,
    private readonly bucket: string,
    private readonly ports: Pick<BucketPorts, 'incarnation' | 'clock' | 'declaredBuckets'>,
  ) {}

  static async open(bucket: string, ports: BucketPorts): Promise<BucketStatusKey> {
    return new BucketStatusKey(await ports.openStream(STATUS_BUCKET), bucket, ports);
  }

  /** Returns null if the bucket has no status. */
  async read(): Promise<BucketStatus | null> {
    const entry = (await this.stream.inspect()) && (await this.stream.get(this.bucket));
    this.revision = entry?.revision ?? 0;
    if (entry === null || entry.value === null) return null;
    try {
      return statusSchema.parse(parseJson(entry.value));
    } catch {
      return UNREADABLE;
    }
  }

  /** Returns true if the missing status of an undeclared bucket proves that it was never declared. */
  async provesFirstUse(): Promise<boolean> {
    if (this.revision > 0) return false;
    if (!mayHaveRemovedBucket(this.ports.declaredBuckets())) return true;
    const state = await this.stream.inspect();
    const loss = state && (await this.stream.get(LOSS_KEY));
    return loss === null ? !isNew(state) : loss.value === null;
  }

  /** Throws if anyone else has written the key since this object last read or wrote it. */
  async write(status: Omit<BucketStatus, 'incarnation'>): Promise<void> {
    this.revision = await this.stream.put(this.bucket, this.format(status), this.revision);
    this.owned = status;
  }

  /** Must be called before the bucket gets `count` entries after `revision`. Confirms nothing. */
  async reserve(revision: number, count: number): Promise<void> {
    if (revision + count > (this.owned.reservedRevision ?? 0))
      await this.write({ ...this.owned, reservedRevision: revision + RESERVED_REVISIONS });
  }

  /** Returns a warning if the status has fewer replicas than its bucket, and otherwise null. */
  async checkReplicas(bucketReplicas: number): Promise<string | null> {
    const state = bucketReplicas > 1 ? await this.stream.inspect() : null;
    if (state === null || state.replicas >= bucketReplicas) return null;
    return `it has ${bucketReplicas} replicas but ${STATUS_BUCKET} has ${state.replicas}, and it stops without its status; run nats stream edit KV_${STATUS_BUCKET} --replicas ${bucketReplicas}`;
  }

  /** Describes the owner of a status, or returns null if it is this incarnation or nobody. */
  describeOtherOwner(status: BucketStatus | null): string | null {
    if (status === null || status.incarnation === this.ports.incarnation) return null;
    if (status === UNREADABLE) return `its key in ${STATUS_BUCKET} was not written by metad`;
    return `it belongs to another cluster, or to this one before a restore (incarnation ${status.incarnation})`;
  }

  /**
   * Makes this incarnation the owner, and returns the status that it found. Throws `held` if the
   * bucket has another owner, unless `takesOver` is set. `usedRevision` is a revision that the key is
   * known to have had.
   */
  async claim(
    replicas: number,
    takesOver: boolean,
    usedRevision = 0,
  ): Promise<BucketStatus | null> {
    for (let attempt = 1; ; attempt += 1) {
      const status = await this.read();
      const owner = this.describeOtherOwner(status);
      if (owner !== null && !takesOver) throw new BucketError('held', owner);
      if (owner === null && status !== null) {
        this.owned = status;
        return status;
      }
      try {
        const known = { used: usedRevision };
        await this.recordLoss(await prepareStream(this.stream, replicas, this.ports.clock, known));
        const { revision = 0, reservedRevision } = status ?? {};
        await this.write({ ...UNCONFIRMED, revision, reservedRevision });
        return status;
      } catch (error) {
        const isConflict = error instanceof BucketError && error.reason === 'conflict';
        if (!isConflict || attempt === claimAttemptsMax) throw error;
      }
    }
  }

  /** Must precede the first status in a stream, after which the stream no longer looks new. */
  private async recordLoss(state: StreamState): Promise<void> {
    if (!isNew(state) || !mayHaveRemovedBucket(this.ports.declaredBuckets())) return;
    if ((await this.stream.get(LOSS_KEY)) === null)
      await this.stream.put(LOSS_KEY, this.format(UNCONFIRMED), 0);
  }

  private format(status: Omit<BucketStatus, 'incarnation'>): string {
    return JSON.stringify({ incarnation: this.ports.incarnation, ...status });
  }
}
