// A restore that changes the layout moves the records into new partitions. Each of those continues
// above all former partitions, so that no index, version, fence or lease of a record goes backward.
import {
  invariant,
  type CumulativeLeaderTimeMs,
  type LogIndex,
  type LogTime,
  type Term,
} from '@metad/foundation';
import { diffDynamicKinds, type DynamicKindSet } from '@metad/kinds/rules';
import { raisePartitionFeatureLevel } from './machine-settings.js';
import { initialRetention } from './retention/partition-retention.js';
import { applyKindDeclarationsChange, type UserPartitionState } from './state/machine-state.js';

/** The counters of a partition that only rise. */
export interface PartitionProgress {
  readonly index: number;
  readonly term: number;
  readonly level: number;
  readonly version: number;
  readonly age: number;
  readonly latestTime: number;
}

export interface LayoutOrigin {
  readonly former: readonly PartitionProgress[];
  readonly kinds: DynamicKindSet;
  /** No former partition has executed a command after this time. */
  readonly restoredUntil: number;
}

export function progressOf(state: UserPartitionState): PartitionProgress {
  const { index, term, level, version, clock, latestTime } = state;
  return { index, term, level, version, age: clock.age, latestTime };
}

/** Begins a partition without history, in which every earlier command id counts as forgotten. */
export function beginLayout(
  state: UserPartitionState,
  { former, kinds, restoredUntil }: LayoutOrigin,
): void {
  invariant(state.index === 0, 'a new layout must begin in an empty partition');
  const highest = (name: keyof PartitionProgress): number =>
    former.reduce((max, one) => Math.max(max, one[name]), 0);
  raisePartitionFeatureLevel(state, highest('level'));
  state.index = highest('index') as LogIndex;
  state.term = state.clock.term = highest('term') as Term;
  state.version = highest('version');
  state.clock.age = highest('age') as CumulativeLeaderTimeMs;
  state.latestTime = state.clock.time = highest('latestTime') as LogTime;
  const horizon = { index: state.index, at: state.latestTime };
  state.retention = { ...initialRetention(state.index), horizon };
  state.remembered.forgotten.addWithoutNamespace(Infinity, restoredUntil);
  if (kinds.generation > 0)
    applyKindDeclarationsChange(state, JSON.stringify(diffDynamicKinds(state.kinds, kinds)));
}
