// Orders the writes within one transaction. The cluster checks `uniqueInNamespace` and references
// after the last step, but every other rule after each step. To break a cycle under those, one record
// gets an interim state that releases what the others need. The cluster merges a record's writes
// into one change, so no reader sees that state.
import { fieldPaths, isOptionalField, valueAtPath, type FieldDeclaration } from '@metad/kinds';
import { fieldSchema } from '@metad/kinds/rules';
import { convertedData, withoutStaleFields } from '../metactl/declarative/computed-data.js';
import type { RecordData } from '../metactl/declarative/record-document.js';
import { withValueAt } from '../metactl/import/record-commands.js';
import { demandsOf, isDeferred, type Demand, type Write } from './demands.js';

export interface Step<W extends Write> {
  readonly write: W;
  /** The state that this step writes instead of `write.after`. A later step completes the write. */
  readonly interim?: RecordData;
  /** The interim state that this step replaces. Such a step has no precondition. */
  readonly replaces?: RecordData;
}

/** Adds the amounts of demands to `sums`, by resource. */
export function sumDemands(
  demands: readonly Demand[],
  sums = new Map<string, number>(),
): Map<string, number> {
  for (const { resource, amount } of demands)
    sums.set(resource, (sums.get(resource) ?? 0) + amount);
  return sums;
}

/** Returns steps that each fit, or null if no interim state can break a cycle. */
export function orderSteps<W extends Write>(
  writes: readonly W[],
  freeOf: (resource: string) => number,
): Step<W>[] | null {
  if (writes.length === 1) return writes.map((write) => ({ write }));
  const steps: Step<W>[] = [];
  const taken = new Map<string, number>();
  const checkedDemands = (write: Write): Demand[] =>
    demandsOf(write).filter((demand) => !isDeferred(demand));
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
  const addInterimStep = (): boolean => {
    const needed = new Set([...waiting.values()].flatMap(shortagesOf));
    const states = [
      ...writes.flatMap(({ before, after }) => [before, after]),
      ...steps.map(({ interim }) => interim),
    ].map((state) => state ?? {});
    for (const [step, demands] of waiting) {
      const { write, replaces } = step;
      const releases = demands.filter(({ amount }) => amount < 0);
      if (replaces !== undefined || !releases.some(({ resource }) => needed.has(resource)))
        continue;
      const interim = interimStateOf(write, releases, states);
      if (interim === null) continue;
      steps.push({ write, interim });
      sumDemands(checkedDemands({ ...write, after: interim, isAwaited: false }), taken);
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

/** Returns the stored data after only the given releases. A spare value occurs in none of `states`. */
function interimStateOf(
  { kind, before, after }: Write,
  releases: readonly Demand[],
  states: readonly RecordData[],
): RecordData | null {
  if (before === null || after === null) return null;
  let data = before;
  for (const demand of releases) {
    if (demand.type === 'capacity' && demand.field && !demand.movedBy)
      data = { ...data, [demand.field]: after[demand.field] };
    const fields = fieldsToSpare(demand);
    const [spare] = fieldPaths(kind)
      .filter(
        ([path]) => fields.includes(path) && valueAtPath(before, path) !== valueAtPath(after, path),
      )
      .flatMap(([path, field]) => {
        const used = new Set(states.map((state) => valueAtPath(state, path)));
        return spareValuesOf(field, valueAtPath(before, path), used).map((value) => ({
          path,
          value,
        }));
      });
    if (spare !== undefined) data = withValueAt(data, spare.path.split('.'), spare.value);
  }
  if (data === before) return null;
  // Serializing removes the fields that have become undefined.
  const interim = JSON.parse(JSON.stringify(data)) as RecordData;
  return convertedData(kind, withoutStaleFields(kind, interim, before));
}

/** Returns the fields that need a temporary value for a record to release a unique value or its room. */
function fieldsToSpare(release: Demand): readonly string[] {
  if (release.type === 'capacity') return release.movedBy ?? [];
  return release.type === 'unique' ? release.fields : [];
}

/** Returns valid values that other records are unlikely to have. A dry run verifies the choice. */
function spareValuesOf(
  field: FieldDeclaration,
  value: unknown,
  used: ReadonlySet<unknown>,
): unknown[] {
  if (isOptionalField(field) && !('default' in field)) return [undefined];
  const candidatesAt = (n: number): unknown[] => {
    if (field.type === 'enum') return field.values.slice(-n - 1).slice(0, 1);
    if (field.type === 'time') return [new Date(n).toISOString()];
    if (typeof value === 'number') return [Number('max' in field ? field.max : 2 ** 31 - 1) - n];
    if (typeof value !== 'string') return [];
    // Replacing a single character suits most patterns and length limits.
    return [
      `${value}swap${n}`,
      `swap${n}${value}`,
      value.replace(/\d/, String(9 - (n % 10))),
      value.replace(/[a-z]/, (35 - (n % 26)).toString(36)),
    ];
  };
  const schema = fieldSchema(field, 'schema');
  return Array.from({ length: used.size + 1 }, (_, n) => candidatesAt(n))
    .flat()
    .filter((candidate) => !used.has(candidate) && schema.safeParse(candidate).success);
}
