import type { KindDeclaration } from './declaration.js';
import { filterNameOf } from './names.js';

type Data = Readonly<Record<string, unknown>>;

/**
 * The parts of a record that a filter reads. The type is minimal so that clients, which lack the
 * server's full record type, can use filters too.
 */
interface TestedRecord {
  readonly value: Data;
  readonly ownership: { readonly owner: string } | null;
}
export type RecordPredicate = (record: TestedRecord) => boolean;

/**
 * Builds a predicate for records from a filter whose names are the kind's list parameters. Scalar
 * fields must equal the given value, and labels and lists must contain it.
 */
export function buildRecordPredicate(kind: KindDeclaration, filter: Data): RecordPredicate {
  const tests = Object.entries(filter).map(([name, wanted]) => fieldTest(kind, name, wanted));
  return ({ value, ownership }) => {
    const data = { ...value, owner: ownership?.owner };
    return tests.every((test) => test(data));
  };
}

function fieldTest(kind: KindDeclaration, name: string, wanted: unknown): (data: Data) => boolean {
  const field = Object.keys(kind.fields).find((one) => filterNameOf(kind, one) === name) ?? name;
  switch (kind.fields[field]?.type) {
    case 'labels': {
      const labels = Object.entries(parseLabelFilter(wanted as string | Data));
      return (data) => labels.every((label) => holdsLabel((data[field] ?? {}) as Data, label));
    }
    case 'list':
      return (data) =>
        ((data[field] ?? []) as readonly unknown[]).some((one) => matchesValue(one, wanted));
    default:
      return (data) => matchesValue(data[field], wanted);
  }
}

/** Compares a field with a filter value, which may give a number or a boolean as a string. */
const matchesValue = (value: unknown, wanted: unknown): boolean =>
  value === wanted ||
  (typeof value === 'number' && value === Number(wanted)) ||
  (typeof value === 'boolean' && String(value) === wanted);

/**
 * Parses a label filter: `"app=web"` gives `{app: 'web'}`; `"app"` (any value) gives `{app: null}`.
 */
export function parseLabelFilter(wanted: string | Data): Data {
  if (typeof wanted !== 'string') return wanted;
  const split = wanted.indexOf('=');
  return split < 0 ? { [wanted]: null } : { [wanted.slice(0, split)]: wanted.slice(split + 1) };
}

const holdsLabel = (labels: Data, [name, value]: readonly [string, unknown]): boolean =>
  Object.hasOwn(labels, name) && (value === null || labels[name] === value);
