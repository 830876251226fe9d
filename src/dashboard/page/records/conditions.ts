// The dashboard keeps the conditions of a search as strings, so that they fit into the URL. The key
// of a condition is a filter name, followed by an operator unless the condition is an equality:
// `node` or `notAfter:lt`.
import {
  fieldAtPath,
  fieldOfFilter,
  isOrderedField,
  isScalarField,
  type KindDeclaration,
} from '@metad/kinds';

export type Conditions = Readonly<Record<string, string>>;

/** The symbol of each operator. Equality has the empty name. */
export const OPERATOR_SYMBOLS: Conditions = {
  '': '=',
  ne: '≠',
  lt: '<',
  lte: '≤',
  gt: '>',
  gte: '≥',
};

function splitKey(key: string): readonly [name: string, operator: string] {
  const at = key.indexOf(':');
  return at < 0 ? [key, ''] : [key.slice(0, at), key.slice(at + 1)];
}

/** Describes the left side of a condition, such as `node` or `notAfter <`. */
export function describeCondition(key: string): string {
  const [name, operator] = splitKey(key);
  return operator === '' ? name : `${name} ${OPERATOR_SYMBOLS[operator] ?? operator}`;
}

/** Returns the operators that a filter accepts. */
export function operatorsOf(kind: KindDeclaration, filter: string): readonly string[] {
  // The lists of shards and routes are written by hand and compare only for equality.
  if (isListedInParts(kind)) return [''];
  const path = fieldOfFilter(kind, filter);
  const field = fieldAtPath(kind, path) ?? { type: 'id' };
  if (!isScalarField(field)) return [''];
  const hasRanges = isOrderedField(kind, path) && field.type !== 'boolean';
  return hasRanges ? Object.keys(OPERATOR_SYMBOLS) : ['', 'ne'];
}

/**
 * Adds a condition to a search. An equality replaces all other conditions on its field, and a
 * comparison replaces the equality, because the API takes either one or the other.
 */
export function withCondition(
  conditions: Conditions,
  name: string,
  operator: string,
  value: string,
): Conditions {
  const kept = Object.entries(conditions).filter(([key]) => {
    const [otherName, otherOperator] = splitKey(key);
    return otherName !== name || (operator !== '' && otherOperator !== '');
  });
  return { ...Object.fromEntries(kept), [operator === '' ? name : `${name}:${operator}`]: value };
}

/** Converts conditions to the `where` parameter of a query. Throws if they cannot be combined. */
export function toWhereParameter(conditions: Conditions): object {
  const where = new Map<string, string | object>();
  for (const [key, value] of Object.entries(conditions)) {
    const [name, operator] = splitKey(key);
    const earlier = where.get(name);
    if (typeof earlier === 'string' || (earlier !== undefined && operator === '')) {
      throw new Error(`${name} cannot have both an equality and a comparison`);
    }
    where.set(name, operator === '' ? value : { ...earlier, [operator]: value });
  }
  return Object.fromEntries(where);
}

/** Returns true for the kinds whose lists have one row per shard or route instead of per record. */
export const isListedInParts = ({ kind }: KindDeclaration): boolean =>
  kind === 'shard-map' || kind === 'routing-table';
