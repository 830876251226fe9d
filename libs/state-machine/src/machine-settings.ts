import { LIMITS } from '@metad/contract';
import { SMALLER_OUTCOMES_LEVEL } from './feature-level.js';

/**
 * Limits that affect the outcome of applying a command. They are replicated state and are set by a
 * log entry, because replicas would disagree if each node read them from its own configuration.
 */
export interface MachineSettings {
  /**
   * How long, in milliseconds of partition age, a retry receives the command's original outcome.
   */
  readonly deduplicationWindowMs: number;
  /** Maximum number of commands in the deduplication table. Beyond it, the oldest are evicted. */
  readonly commandsRememberedMax: number;
  /**
   * Maximum number of deduplicated commands that keep their events and record. Older commands keep
   * only their version, fence and position, and are still never executed twice.
   */
  readonly outcomesInFullMax: number;
  /** Maximum estimated size, in bytes, of the outcomes that keep their events and record. */
  readonly outcomeBytesMax: number;
  /** Maximum size of a record in bytes. A change that would exceed it is rejected. */
  readonly recordBytesMax: number;
}

/**
 * Initial settings of every partition. Replicas that start with different values diverge, so
 * released values must never be edited here. Only a log entry may change them.
 */
export const DEFAULT_SETTINGS: MachineSettings = {
  deduplicationWindowMs: LIMITS.deduplicationWindowMs,
  commandsRememberedMax: 250_000,
  outcomesInFullMax: 10_000,
  outcomeBytesMax: 8 * 1024 * 1024,
  recordBytesMax: LIMITS.recordBytesMax,
};

/** Default `outcomeBytesMax` from feature level 2 on: 16 MiB for eight partitions, not 64 MiB. */
const OUTCOME_BYTES_MAX = 2 * 1024 * 1024;

/** Moves a partition to `level` and adopts that level's defaults. Customised settings are kept. */
export function raisePartitionFeatureLevel(
  state: { level: number; settings: MachineSettings },
  level: number,
): void {
  const { settings } = state;
  const isNew = state.level < SMALLER_OUTCOMES_LEVEL && level >= SMALLER_OUTCOMES_LEVEL;
  if (isNew && settings.outcomeBytesMax === DEFAULT_SETTINGS.outcomeBytesMax) {
    state.settings = { ...settings, outcomeBytesMax: OUTCOME_BYTES_MAX };
  }
  state.level = level;
}
