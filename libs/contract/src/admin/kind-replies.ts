/** Summary of one record kind, as returned by the admin operation `kind.list`. */
export interface KindStatus {
  /** True for a record kind that an application has defined, and false for a built-in kind. */
  readonly applied: boolean;
  readonly state: 'ready' | 'changing' | 'going';
  /** The generation at which the kind last changed. */
  readonly generation?: number;
  readonly refused?: { readonly reason: string };
  /** Present while a change is pending, if the leader of partition 0 reports it. */
  readonly progress?: KindChangeProgress;
}

export interface KindChangeProgress {
  /** Only a change in the step `check` can be cancelled. */
  readonly step: 'check' | 'rewrite' | 'remove';
  /** Number of records that the step has processed. It can fall when a partition's leader changes. */
  readonly done: number;
  /** Number of records in the partitions whose leaders have reported. */
  readonly total: number;
  /** The partitions that have not finished the step. */
  readonly awaitedPartitions: readonly number[];
  /** Says why the step waits, if a node lacks memory or disk space or if writes are paused. */
  readonly paused?: string;
}

export interface KindCancelOutcome {
  readonly kind: string;
  readonly outcome: 'cancelled';
  readonly generation: number;
  /** Nodes that have not confirmed the cancellation. */
  readonly silent: readonly string[];
}

export interface KindSummary extends KindStatus {
  readonly kind: string;
  readonly about: string;
  /** Number of fields that the record kind declares, excluding its key fields. */
  readonly fields: number;
}

/** Part of the replies of `kind.show` and `kind.list`. */
export interface KindConfirmation {
  /** Present if the node could not catch up with a majority, so that the reply may be outdated. */
  readonly unconfirmed?: true;
}

export interface KindList extends KindConfirmation {
  /** Increases with every change of a kind. */
  readonly generation: number;
  readonly items: readonly KindSummary[];
}

export interface KindOutcome {
  readonly kind: string;
  /**
   * Result of applying the declaration. `changing` means that the change continues in the
   * background.
   */
  readonly outcome: 'created' | 'changed' | 'unchanged' | 'changing';
  readonly changes: readonly FieldChange[];
  readonly generation?: number;
  readonly dryRun?: boolean;
  /**
   * True if the cluster must validate all existing records against the new declaration before the
   * change takes effect.
   */
  readonly checksRecords?: boolean;
  /**
   * True if the outcome is `changing` and managed fields may be missing or outdated until the change
   * has finished. Repeat the request to wait for that.
   */
  readonly usesManagedFields?: boolean;
  /**
   * One sentence for each removed column on which a user's view depends, and for each namespace that
   * the kind's last change has taken over its quota. `metactl` adds those about expressions.
   */
  readonly warnings?: readonly string[];
  /** Nodes that have not confirmed the new declaration. */
  readonly silent?: readonly string[];
}

interface FieldChange {
  readonly field: string;
  readonly before?: unknown;
  readonly after?: unknown;
}

export interface KindDependents {
  /** The users' database objects that the kind's removal would drop, such as `view reports.usage`. */
  readonly objects: readonly string[];
}
