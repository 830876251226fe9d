export type SourceErrorCode =
  | 'NOT_A_DATA_DIRECTORY'
  | 'LATER_FORMAT'
  | 'NODE_RUNNING'
  | 'DUPLICATE_NODE'
  | 'DIFFERENT_CLUSTERS'
  | 'NO_MAJORITY'
  | 'UNREADABLE'
  | 'DAMAGED'
  | 'INCOMPLETE';

/** The directories of release 0.1 cannot be migrated. The message is written for the operator. */
export class SourceError extends Error {
  override readonly name = 'SourceError';

  constructor(
    readonly code: SourceErrorCode,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}
