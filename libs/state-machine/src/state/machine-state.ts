import type { LogIndex, Term } from '@metad/foundation';
import type { AppliedKinds } from '@metad/kinds/rules';
import type { LogClock } from '../log-clock.js';
import type { MachineSettings } from '../machine-settings.js';
import type { RecordStore } from '../records/record-store.js';
import type { RememberedCommands } from '../deduplication/remembered-commands.js';

/** Everything that a partition's replicas must have in common, and its image holds. */
export interface MachineState {
  /** Of the newest entry applied. */
  index: LogIndex;
  term: Term;
  /** The highest feature level of its entries: see `feature-level.ts`. */
  level: number;
  /**
   * Of the newest change of any record: each counts one on, so that no record ever has the same
   * version twice, also when it is removed and created again.
   */
  version: number;
  readonly clock: LogClock;
  settings: MachineSettings;
  /** In force from the entry on that brought them. */
  kinds: AppliedKinds;
  readonly records: RecordStore;
  readonly remembered: RememberedCommands;
}

/** Takes up what a step in the kinds (`KindsChange`, as JSON) brings. */
export function takeUp(state: MachineState, step: string): void {
  state.kinds = state.kinds.after(step);
  state.records.take(state.kinds.registry);
}
