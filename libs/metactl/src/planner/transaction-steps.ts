// Orders the writes within one transaction. The cluster checks `uniqueInNamespace` and references
// after the last step, but every other rule after each step. To break a cycle under those, one record
// gets an interim state that releases what the others need. The cluster merges a record's writes
// into one change, so no reader sees that state.
import type { RecordData } from '../declarative/record-document.js';
import { demandsOf, isDeferred, type Demand, type Write } from './demands.js';
import { interimStatesOf } from './interim-states.js';

export interface Step<W extends Write> {
  readonly write: W;
  /** The state that this step writes instead of `write.after`. A later step completes the write. */
  readonly interim?: RecordData;
  /** The interim state that this step replaces. Such a step has no precondition. */
  readonly replaces?: RecordData;
}

/** What the caller knows about the interim states of a record. */
export interface InterimHints<W> {
  /** Returns true if a dry run has rejected this state. */
  isRefused(write: W, interim: RecordData): boolean;
  /** Returns past states of the record, whose values may be spare. */
  detoursOf(write: W): readonly RecordData[];
}

/** Maximum number of a record's valid interim states that are examined to break one cycle. */
const interimStatesMax = 64;

/** Adds the amounts of demands to `sums`, by resource. */
export function sumDemands(
  demands: readonly Demand[],
  sums = new Map<string, number>(),
): Map<string, number> {
  for (const { resource, amount } of demands)
    sums.set(resource, (sums.get(resource) ?? 0) + amount);
  return sums;
}

/** Returns the demands that the cluster checks after each step. */
const checkedDemands = (write: Write): Demand[] =>
  demandsOf(write).filter((demand) => !isDeferred(demand));

/** Returns the demands of the step that writes an interim state. */
export const interimDemands = (write: Write, interim: RecordData): Demand[] =>
  checkedDemands({ ...write, after: interim, isAwaited: false, awaitedTargets: [] });

/** Returns steps that each fit, or null if no interim state can break a cycle. */
export function orderSteps<W extends Write>(
  writes: readonly W[],
  freeOf: (resource: string) => number,
  hints?: InterimHints<W>,
): Step<W>[] | null {
  if (writes.length === 1) return writes.map((write) => ({ write }));
  const steps: Step<W>[] = [];
  const taken = new Map<string, number>();
  const waiting = new Map<Step<W>, Demand[]>(
    writes.map((write) => [{ write }, checkedDemands(write)]),
  );
  const shortagesOf = (demands: readonly Demand[]): string[] =>
    [...sumDemands(demands)]
      .filter(
        ([resource, amount]) =>
          amount > 0 && amount + (taken.get(resource) ?? 0) > freeOf(resource),
      )
      .map(([resource]) => resource);
  const states = {
    used: writes.flatMap(({ before, after }) => [before ?? {}, after ?? {}]),
    detours: writes.flatMap((write) => hints?.detoursOf(write) ?? []),
  };
  // The plan does not know how much of a spare resource is free, so only one record borrows it at a time.
  const isBorrowed = ({ resource, amount }: Demand): boolean =>
    amount > 0 && freeOf(resource) === Infinity && (taken.get(resource) ?? 0) > 0;
  const findInterim = (
    write: W,
    releases: readonly Demand[],
    isNeeded: (demand: Demand) => boolean,
  ): RecordData | null => {
    const fits = (interim: RecordData): boolean => {
      const demands = interimDemands(write, interim);
      return shortagesOf(demands).length === 0 && !demands.some(isBorrowed);
    };
    let count = 0;
    for (const interim of interimStatesOf(write, releases, states, fits)) {
      if (interimDemands(write, interim).some(isNeeded) && !hints?.isRefused(write, interim))
        return interim;
      if ((count += 1) === interimStatesMax) break;
    }
    return null;
  };
  const addInterimStep = (): boolean => {
    const needed = new Set([...waiting.values()].flatMap(shortagesOf));
    const isNeeded = ({ resource, amount }: Demand): boolean => amount < 0 && needed.has(resource);
    for (const [step, demands] of waiting) {
      const { write, replaces } = step;
      if (replaces !== undefined || !demands.some(isNeeded)) continue;
      const releases = demands.filter(({ amount }) => amount < 0);
      const interim = findInterim(write, releases, isNeeded);
      if (interim === null) continue;
      steps.push({ write, interim });
      sumDemands(interimDemands(write, interim), taken);
      waiting.delete(step);
      waiting.set({ write, replaces: interim }, checkedDemands({ ...write, before: interim }));
      return true;
    }
    return false;
  };
  while (waiting.size > 0) {
    const count = waiting.size;
    for (const [step, demands] of waiting) {
      if (shortagesOf(demands).length > 0) continue;
      steps.push(step);
      sumDemands(demands, taken);
      waiting.delete(step);
    }
    if (waiting.size === count && !addInterimStep()) return null;
  }
  return steps;
}
