/**
 * A field that differs between two versions of a record. A side is undefined if it lacks the field.
 */
export interface FieldChange {
  readonly field: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

export type RecordBody = Readonly<Record<string, unknown>>;

/** Bookkeeping fields that every record has. They are left out of diffs as noise. */
const KEPT_OUT = new Set(['kind', 'version', 'updatedAt', 'createdAt', 'namespace', 'id', 'fence']);
const fieldsMax = 500;
const NOTHING = 'none';

/** Returns the leaf fields that differ between two records, sorted by path (`labels.zone`). */
export function diffRecords(before: RecordBody | null, after: RecordBody | null): FieldChange[] {
  const [old, fresh] = [flattenRecord(before), flattenRecord(after)];
  const fields = [...new Set([...old.keys(), ...fresh.keys()])].sort();
  return fields
    .map((field) => ({ field, before: old.get(field), after: fresh.get(field) }))
    .filter((change) => said(change.before) !== said(change.after));
}

/** Treats an empty object like a missing one, so that adding its first entry is only one change. */
const said = (text: string | undefined): string => (text === NOTHING ? '' : (text ?? ''));

/** Flattens a record into a map from path to value, so that each label is compared separately. */
export function flattenRecord(record: RecordBody | null, keptOut = KEPT_OUT): Map<string, string> {
  const leaves = new Map<string, string>();
  const { data, ...rest } = record ?? {};
  // Data fields cannot have reserved names, so merging both objects is safe.
  const open: (readonly [string, unknown])[] = Object.entries({ ...rest, ...(data as object) })
    .filter(([name]) => !keptOut.has(name))
    .reverse();
  for (let next = open.pop(); next !== undefined && leaves.size < fieldsMax; next = open.pop()) {
    const [path, value] = next;
    const inner = typeof value === 'object' && value !== null ? Object.entries(value) : [];
    if (inner.length === 0) leaves.set(path, textOf(value));
    else for (const [name, each] of inner.reverse()) open.push([`${path}.${name}`, each]);
  }
  return leaves;
}

function textOf(value: unknown): string {
  if (typeof value === 'string') return value;
  const isEmpty = typeof value === 'object' && value !== null && Object.keys(value).length === 0;
  return isEmpty ? NOTHING : JSON.stringify(value);
}
