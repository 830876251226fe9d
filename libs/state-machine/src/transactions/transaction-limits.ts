export const TRANSACTION_LIMITS = {
  /** Maximum number of open parts in a partition. This is a replicated rule. */
  openPartsMax: 1_024,
  /** Maximum total size of a partition's open parts. This is a replicated rule. */
  openPartBytesMax: 16 * 1024 * 1024,
  /** The fraction of both limits that a namespace may use in a full partition. This is a replicated rule. */
  namespaceShare: 1 / 16,
  /** Number of transactions with a common key that a node runs at once. Further ones wait. */
  runningPerKeyMax: 8,
  /** Maximum number of unique values that one request may change. */
  uniqueValuesMax: 256,
  /** Maximum number of a request's changes of claims. 128 steps can swap four current and four pending values. */
  claimChangesMax: 2_048,
  /** Maximum length of each list in a request's probes. 128 steps can have eight current and eight pending references. */
  probedTargetsMax: 2_048,
  /** No record has a longer id. A key of many short fields can exceed `keyBytesMax`. */
  targetIdCharsMax: 2_048,
  /** Time for which a command or a part waits for a locked key, or for predecessors that have arrived. */
  lockWaitMs: 2_000,
  /** Time without a newly prepared part after which the leader of the home aborts a transaction. */
  decisionWaitMs: 5_000,
  /** Time after which a transaction is aborted instead of preparing a further part. */
  preparationMsMax: 60_000,
  sweepIntervalMs: 250,
} as const;
