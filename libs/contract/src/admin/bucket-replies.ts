/** Says which records a JetStream KV bucket holds, and in which form. */
export interface BucketSettings {
  readonly name: string;
  readonly namespace: string;
  readonly kind: string;
  /** Conditions on fields, as in the filter of a watch. */
  readonly where?: Readonly<Record<string, unknown>> | undefined;
  /** The fields of a value. The default is the whole record. */
  readonly fields?: readonly string[] | undefined;
  /** A template such as `site.{org}.{name}`. The default joins the key fields with dots. */
  readonly key?: string | undefined;
  /** The number of replicas with which a missing stream is created. The default is 1. */
  readonly replicas?: number | undefined;
}

export interface BucketSetRequest extends BucketSettings {
  /** Allows metad to replace keys that it has not written for this namespace and kind. */
  readonly takeOver?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

export interface BucketSetReply {
  readonly name: string;
  readonly outcome: 'created' | 'changed' | 'unchanged';
  /** Describes each setting that differs from the previous declaration. Absent if none does. */
  readonly changes?: readonly string[] | undefined;
  /** Present in a dry run. */
  readonly dryRun?:
    | {
        readonly comparison: BucketComparison;
        /** The reason why the request needs `takeOver`, or null if it does not. */
        readonly conflict: string | null;
      }
    | undefined;
}

/** The result of comparing a bucket with the cluster's records. */
export interface BucketComparison {
  readonly name: string;
  readonly equal: boolean;
  /** The number of keys that have the right value. */
  readonly matching: number;
  readonly missing: number;
  readonly changed: number;
  readonly unexpected: number;
  /** The number of keys that were not compared, because their records changed meanwhile. */
  readonly skipped: number;
  /** The first few keys that differ. */
  readonly differences: readonly {
    readonly key: string;
    readonly difference: 'missing' | 'changed' | 'unexpected';
  }[];
}

/** What a bucket's writer reports about itself. */
export interface BucketWriterReport {
  /**
   * A bucket is `filling` while it is read or repaired, and `live` if its last confirmation has
   * succeeded. The writer keeps trying a `failing` one, and still writes the values that JetStream
   * accepts. A `held` one belongs to another incarnation, and is not written.
   */
  readonly state: 'filling' | 'live' | 'failing' | 'held';
  /** Why the bucket is not live, or null if there is no error to report. */
  readonly reason: string | null;
  /** The number of keys with a value, or null until the writer has read the bucket. */
  readonly keys: number | null;
  /** The bucket was found to have every write that was acknowledged before this time. */
  readonly confirmedAt: string | null;
  /** The time since `confirmedAt`, or since the writer started if there is none. */
  readonly unconfirmedMs: number;
  /** What endangers the bucket, and how to remedy it. */
  readonly warning?: string | undefined;
}

export interface BucketReply extends BucketSettings, BucketWriterReport {
  /** The node that writes the bucket. */
  readonly node: string;
}
