import { LEVEL_OF, DEFAULT_API_LIMITS } from '@metad/contract';

/**
 * Limits that affect the outcome of applying a command. They are replicated state and are set by a
 * log entry, because replicas would disagree if each node read them from its own configuration.
 */
export interface StateMachineSettings {
  /**
   * How long a command id is remembered, in milliseconds. During this time, a retry receives the
   * command's original result.
   */
  readonly deduplicationWindowMs: number;
  /** Maximum number of commands in the deduplication table. Beyond it, the oldest are evicted. */
  readonly commandsRememberedMax: number;
  /**
   * Maximum number of recent commands whose complete result, including the events and the record,
   * is stored to answer retries. For older commands, only the record version, fencing token and log
   * position are stored. That is enough to prevent a second execution.
   */
  readonly outcomesInFullMax: number;
  /**
   * Memory limit, in bytes, for the complete command results (those that include the events and the
   * record) that are stored to answer retries.
   */
  readonly outcomeBytesMax: number;
  /** Maximum size of a record in bytes. A change that would exceed it is rejected. */
  readonly recordBytesMax: number;
}

/**
 * Initial settings of every partition. Never edit these values after a release, because replicas
 * that start with different settings diverge. Change settings through a log entry instead.
 */
export const DEFAULT_STATE_MACHINE_SETTINGS: StateMachineSettings = {
  deduplicationWindowMs: DEFAULT_API_LIMITS.deduplicationWindowMs,
  commandsRememberedMax: 250_000,
  outcomesInFullMax: 10_000,
  outcomeBytesMax: 8 * 1024 * 1024,
  recordBytesMax: DEFAULT_API_LIMITS.recordBytesMax,
};

/**
 * Default memory limit per partition for the command results that are stored for retries, from
 * feature level 2 on.
 */
const OUTCOME_BYTES_MAX = 2 * 1024 * 1024;

/**
 * Raises a partition's feature level and switches to the default settings of the new level.
 * Settings that differ from the old defaults are kept.
 */
export function raisePartitionFeatureLevel(
  state: { level: number; settings: StateMachineSettings },
  level: number,
): void {
  const { settings } = state;
  const isNew = state.level < LEVEL_OF.smallerResultCache && level >= LEVEL_OF.smallerResultCache;
  if (isNew && settings.outcomeBytesMax === DEFAULT_STATE_MACHINE_SETTINGS.outcomeBytesMax) {
    state.settings = { ...settings, outcomeBytesMax: OUTCOME_BYTES_MAX };
  }
  state.level = level;
}
