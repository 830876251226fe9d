/** Why a writer starts a pass. The reason is a label of `metad_bucket_passes_total`. */
export type PassReason =
  /** The node has become the bucket's writer, or the declaration has changed. */
  | 'start'
  /** An operator has asked for a rebuild, or has repeated `bucket set`. */
  | 'request'
  /** A key had another revision than the writer expected. */
  | 'conflict'
  /** The stream differs from the writer's index. */
  | 'mismatch'
  /** The watch of the records has ended. */
  | 'reset'
  /** The periodic comparison has found a difference. */
  | 'verification'
  | 'timeout'
  /** The bucket belongs to another incarnation. */
  | 'held'
  /** The index would exceed its limit, or the node's memory. */
  | 'limit'
  /** JetStream or the cluster cannot be used, or a stream has unsuitable settings. */
  | 'error';

/** An error that ends the writer's current pass over a bucket. */
export class BucketError extends Error {
  override readonly name = 'BucketError';

  constructor(
    readonly reason: PassReason,
    message: string,
  ) {
    super(message);
  }
}

/** JetStream has not stored one value, for example because it is too large. The pass continues. */
export class ValueRejected extends Error {
  override readonly name = 'ValueRejected';

  constructor(
    message: string,
    /** True if the stream, its account or its server is full, so that purging may help. */
    readonly isFull: boolean,
  ) {
    super(message);
  }
}
