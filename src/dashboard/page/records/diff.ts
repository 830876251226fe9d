/**
 * A field that differs between two versions of a record. The old or new value is undefined if that
 * version of the record does not have the field.
 */
export interface FieldChange {
  readonly field: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

export type RecordBody = Readonly<Record<string, unknown>>;

/**
 * Metadata fields that are left out when two versions of a record are compared, so that the
 * comparison shows only meaningful changes.
 */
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

/**
 * Treats an empty object as a missing value when records are compared. Adding the first label then
 * shows as one change, without also showing the removal of `{}`.
 */
const said = (text: string | undefined): string => (text === NOTHING ? '' : (text ?? ''));

/**
 * Flattens a record into a map from field path to value, so that nested values such as individual
 * labels can be compared separately.
 */
export function flattenRecord(record: RecordBody | null, keptOut = KEPT_OUT): Map<string, string> {
  const leaves = new Map<string, string>();
  const { data, ...rest } = record ?? {};
  // A record's data fields cannot have the same names as its metadata fields, so merging the two
  // sets overwrites nothing.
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
