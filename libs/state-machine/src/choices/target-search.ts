// The result of a search and its units of work are replicated rules, and the records alone define both.
// The search and its index are not, so a later release may replace them.
import {
  rejection,
  type JsonRecordData,
  type Rejection,
  type StoredRecord,
} from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import { isBeingDeleted, keyFieldsOf } from '@metad/kinds';
import {
  amountOfUse,
  CHOICE_LIMITS,
  holdsCondition,
  targetIdOf,
  usesOfAncestors,
  withDefaults,
  WorkBudget,
  type Choice,
  type KindDefinition,
  type KindRegistry,
} from '@metad/kinds/rules';
import { findLackingRemainders } from '../managed-fields/capacity.js';
import type { RecordAddress } from '../next-record.js';
import type { RecordStore } from '../records/record-store.js';
import type { EntryExecution } from '../state/entry-execution.js';
import { NO_CANDIDATES, type CandidateGroup, type Candidates } from './candidate-index.js';

const { candidatesPerUnit, unitsPerComputedRoom, unitsPerGroup, unitsPerEvaluation } =
  CHOICE_LIMITS;

/** The write of a declared command that has `choose`. */
export interface ChoosingWrite {
  readonly registry: KindRegistry;
  readonly store: RecordStore;
  readonly address: RecordAddress;
  readonly before: StoredRecord | null;
  readonly execution: EntryExecution;
}

/** The first candidate of a group that has room. */
interface Finalist {
  readonly group: CandidateGroup;
  readonly key: string;
  /** The value of the sort field, negated for descending order. */
  readonly value: number;
  readonly rank: string;
}

const inOrder = (one: Finalist, other: Finalist): number =>
  one.value - other.value || (one.rank < other.rank ? -1 : 1);

/**
 * Finds the first candidate that fits. It scans the numbers of each group for the first candidate
 * with room, and evaluates the conditions once for each such group, in order.
 */
export class TargetSearch {
  private readonly budget: WorkBudget;
  private readonly target: KindDefinition;
  private readonly candidates: Candidates;
  /** The candidates that the record names already. */
  private readonly held: readonly string[];
  /** The least stored value that each of the choice's remainders must have. Null if the room is computed instead. */
  private needs: readonly number[] | null;
  /** The name of the first condition that each examined group has failed. */
  private readonly failures = new Map<CandidateGroup, string>();

  /** `data` lacks the fields that this choice and the later ones fill. */
  constructor(
    private readonly write: ChoosingWrite,
    private readonly choice: Choice,
    private readonly data: JsonRecordData,
    held: readonly string[],
  ) {
    const { registry, store, address, execution } = write;
    const { reference, filled } = choice;
    this.budget = WorkBudget.within(execution.context, CHOICE_LIMITS);
    this.target = registry.kind(reference.kind) as KindDefinition;
    const by = reference.by.filter((field) => !filled.includes(field));
    const given = targetIdOf({ kind: reference.kind, by }, data);
    this.candidates =
      (given !== null && store.candidates.of(choice)?.find(address.namespace, given)) ||
      NO_CANDIDATES;
    this.held = [...new Set(held)].filter((key) => this.candidates.places.has(key));
    this.needs = choice.remainders.map((remainder) => {
      let need = 0;
      for (const use of choice.uses)
        if (use.remainder === remainder)
          need += Number(amountOfUse(use, data, address.kind.declaration));
      return need > 0 ? need : -Infinity;
    });
  }

  /** Returns the record's data with the chosen target, or null. */
  run(): JsonRecordData | null {
    let key = this.findFirst();
    if (this.mayRemaindersMislead() && (key === null || this.computeLacks(key).length > 0)) {
      this.needs = null;
      key = this.findFirst();
    }
    return key === null ? null : this.withTarget(key);
  }

  private findFirst(): string | null {
    const { groups, places } = this.candidates;
    const scan = this.needs
      ? Math.ceil(places.size / candidatesPerUnit)
      : places.size * unitsPerComputedRoom;
    if (!this.pay(scan + groups.size * unitsPerGroup)) return null;
    const finalists = [...groups.values()].flatMap((group) => this.findFinalist(group) ?? []);
    for (const { group, key } of finalists.sort(inOrder)) {
      const data = this.withTarget(key);
      const failed = this.choice.conditions.find(
        (condition) => !this.holds(condition, data, group),
      );
      if (this.budget.exceededMax !== null) return null;
      if (failed === undefined) return key;
      this.failures.set(group, failed.name);
    }
    return null;
  }

  /** Returns the rejection after `run` has found nothing. `earlier` describes the command's earlier choices. */
  explain(earlier: readonly string[]): Rejection {
    const { name, reference } = this.choice;
    const { groups, places } = this.candidates;
    const max = this.budget.exceededMax;
    if (max !== null) {
      const message =
        `choosing ${name} exceeds the ${max} units of work of one command or transaction, so a ${reference.kind} may still fit; ` +
        `there are ${places.size} candidates, with ${groups.size} combinations of the values that the conditions read` +
        (this.needs === null && changingKindsOf(this.write.registry).length > 0
          ? '; the search costs less once the pending changes of kinds have ended'
          : '');
      return rejection('TOO_LARGE', 'choice-work', message, {
        limit: 'choiceWork',
        max,
        reference: name,
      });
    }
    const { lack, fail } = this.countMisfits();
    const [targets, held] = [places.size, this.held.length];
    const count = (number: number, one: string, many: string): string =>
      `${number} ${number === 1 ? one : many}`;
    const reasons = [
      ...(held > 0 ? [`the record already names ${held}`] : []),
      ...Object.entries(lack).map(([field, n]) => `${count(n, 'lacks', 'lack')} room in ${field}`),
      ...Object.entries(fail).map(
        ([rule, n]) => `${count(n, 'fails', 'fail')} the condition ${rule}`,
      ),
    ];
    const role = name === reference.kind ? '' : ` as ${name}`;
    const after = earlier.length > 0 ? ` after the choice of ${earlier.join(' and ')}` : '';
    const counts =
      targets > 0
        ? `of ${count(targets, 'candidate', 'candidates')}, ${reasons.join(', and ')}`
        : 'there is no candidate';
    const details = { reference: name, fields: reference.by, targets, held, lack, fail };
    return rejection(
      'RULE_VIOLATED',
      'no-target',
      `no ${reference.kind} fits${role}${after}: ${counts}`,
      details,
    );
  }

  /**
   * The stored remainders lag while a change of a kind is pending, and do not show the room that the
   * pending declaration leaves. They also miss what the record consumes of a candidate as its ancestor.
   */
  private mayRemaindersMislead(): boolean {
    const { registry, address } = this.write;
    return (
      changingKindsOf(registry).length > 0 ||
      usesOfAncestors(address.kind.declaration).some(({ kind }) => kind === this.target.kind)
    );
  }

  private pay(units: number): boolean {
    try {
      this.budget.charge(units);
      return true;
    } catch {
      return false;
    }
  }

  /** Most candidates cost one comparison, because only a new first one is examined for room. */
  private findFinalist(group: CandidateGroup): Finalist | null {
    const { keys, ranks, numbers } = group;
    const sign = this.choice.isDescending ? -1 : 1;
    const width = this.choice.remainders.length + 1;
    let [first, firstValue, firstRank] = [-1, Infinity, ''];
    for (let at = 0; at < keys.length; at += 1) {
      const value = sign * (numbers[at * width] as number);
      if (value > firstValue || (value === firstValue && (ranks[at] as string) > firstRank))
        continue;
      if (this.findLack(group, at) !== undefined || this.held.includes(keys[at] as string))
        continue;
      [first, firstValue, firstRank] = [at, value, ranks[at] as string];
    }
    return first < 0
      ? null
      : { group, key: keys[first] as string, value: firstValue, rank: firstRank };
  }

  /** Returns the first remainder, by name, of which a candidate has too little. */
  private findLack({ keys, numbers }: CandidateGroup, at: number): string | undefined {
    const { needs } = this;
    if (needs === null) return this.computeLacks(keys[at] as string).sort()[0];
    const start = at * (needs.length + 1) + 1;
    for (let column = 0; column < needs.length; column += 1)
      if ((numbers[start + column] as number) < (needs[column] as number))
        return this.choice.remainders[column];
    return undefined;
  }

  private computeLacks(key: string): string[] {
    const { store, address, before } = this.write;
    const { kind, namespace } = address;
    const candidate = store.get(this.target.kind, namespace, key) as StoredRecord;
    const after = { kind: kind.kind, value: this.withTarget(key) };
    return findLackingRemainders(store.consumed, this.target, candidate, { before, after });
  }

  private withTarget(key: string): JsonRecordData {
    const { declaration } = this.target;
    const { reference, filled } = this.choice;
    const values = keyFieldsOf(declaration, key) as JsonRecordData;
    const data: Record<string, unknown> = { ...this.data };
    for (const field of filled)
      data[field] = values[declaration.key[reference.by.indexOf(field)] as string];
    return data;
  }

  /** The condition of another reference does not count while that reference has no target. */
  private holds(
    condition: Choice['conditions'][number],
    data: JsonRecordData,
    group: CandidateGroup,
  ): boolean {
    const { registry, store, address } = this.write;
    const { reference } = condition;
    const { declaration } = registry.kind(reference.kind) as KindDefinition;
    let target = group.data;
    if (reference !== this.choice.reference) {
      const id = targetIdOf(reference, data);
      const other = id === null ? null : store.get(reference.kind, address.namespace, id);
      if (other === null || isBeingDeleted(declaration, other.value)) return true;
      target = withDefaults(declaration.fields, other.value);
    }
    return (
      this.pay(unitsPerEvaluation) &&
      holdsCondition(condition, data, declaration, target, this.budget)
    );
  }

  /** A candidate that is not held counts once: under its first lacking remainder, or else its first failed condition. */
  private countMisfits(): Record<'lack' | 'fail', Record<string, number>> {
    const [lack, fail] = [new Map<string, number>(), new Map<string, number>()];
    for (const group of this.candidates.groups.values()) {
      for (const [at, key] of group.keys.entries()) {
        if (this.held.includes(key)) continue;
        const lacking = this.findLack(group, at);
        const [counts, name] =
          lacking === undefined ? [fail, this.failures.get(group) as string] : [lack, lacking];
        counts.set(name, (counts.get(name) ?? 0) + 1);
      }
    }
    // Replicas keep their candidates in different orders.
    const sorted = (counts: Map<string, number>): Record<string, number> =>
      Object.fromEntries([...counts].sort(([one], [other]) => (one < other ? -1 : 1)));
    return { lack: sorted(lack), fail: sorted(fail) };
  }
}

/** Any kind counts, because in the last step of a change no declaration says what the kind consumed before. */
const changingKindsOf = memoizeByObject(({ kinds }: KindRegistry) =>
  kinds.filter(({ next }) => next),
);
