import { LIMITS } from '@metad/contract';
import { SMALLER_OUTCOMES_LEVEL } from './feature-level.js';

/**
 * Limits that decide outcomes at apply. They are part of the replicated state, set by an entry: if
 * each node took them from its own configuration, replicas would disagree.
 */
export interface MachineSettings {
  /** A retry gets the first outcome until the partition has aged by this much. */
  readonly deduplicationWindowMs: number;
  /** Beyond this many remembered commands the oldest are forgotten early. */
  readonly commandsRememberedMax: number;
  /**
   * Only so many of them keep their events and record; older ones are remembered in brief: still
   * never executed twice, with the same version, fence and position, but without events and record.
   */
  readonly outcomesInFullMax: number;
  /** The same by estimated size of what full outcomes hold. */
  readonly outcomeBytesMax: number;
  /** A change that would make a record larger is refused. */
  readonly recordBytesMax: number;
}

/**
 * What a partition begins with. Replicas that begin with other values differ: once released, these
 * are changed by an entry only.
 */
export const DEFAULT_SETTINGS: MachineSettings = {
  deduplicationWindowMs: LIMITS.deduplicationWindowMs,
  commandsRememberedMax: 250_000,
  outcomesInFullMax: 10_000,
  outcomeBytesMax: 8 * 1024 * 1024,
  recordBytesMax: LIMITS.recordBytesMax,
};

/** The same from level 2 on: eight partitions keep 16 MiB rather than 64. */
const OUTCOME_BYTES_MAX = 2 * 1024 * 1024;

/** A partition has come to `level`. What an entry has set stays as it is. */
export function raiseLevel(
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
