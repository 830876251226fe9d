// Checks how a command changes the fields of a record: `immutable`, `initial` and `moves`.
import { LEVEL_OF } from '@metad/contract';
import { isJsonEqual, reject, type Decision, type JsonRecordData } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import {
  fieldPaths,
  valueAtPath,
  type FieldDeclaration,
  type KindDeclaration,
} from '../../index.js';
import { withDefaults } from '../field-values.js';

const immutablePaths = memoizeByObject((kind: KindDeclaration) =>
  fieldPaths(kind).flatMap(([path, { immutable }]) => (immutable === true ? [path] : [])),
);

type EnumDeclaration = Extract<FieldDeclaration, { type: 'enum' }>;

const restrictedEnums = memoizeByObject((kind: KindDeclaration) =>
  fieldPaths(kind).filter(
    (entry): entry is [string, EnumDeclaration] =>
      entry[1].type === 'enum' && (entry[1].initial ?? entry[1].moves) !== undefined,
  ),
);

/**
 * Returns a rejection if replacing a record's data with `after`, which must be in stored form,
 * would change or remove the value of an immutable field. Returns null otherwise.
 */
export function checkImmutableFields(
  kind: KindDeclaration,
  before: JsonRecordData | null,
  after: JsonRecordData,
): Decision<never> | null {
  const paths = immutablePaths(kind);
  if (before === null || paths.length === 0) return null;
  const shown = withDefaults(kind.fields, before);
  for (const path of paths) {
    const value = valueAtPath(shown, path);
    if (value === undefined || isJsonEqual(value, valueAtPath(after, path))) continue;
    const message = `${path} is immutable; delete the record and create it again to change the field`;
    return reject('RULE_VIOLATED', 'immutable', message, { field: path });
  }
  return null;
}

/**
 * Returns a rejection if an enum field would get a value that its `initial` or `moves` forbid, or if a
 * field with `moves` would be removed, after which it could begin again. Returns null otherwise.
 */
export function checkEnumTransitions(
  kind: KindDeclaration,
  before: JsonRecordData | null,
  after: JsonRecordData,
  level = Infinity,
): Decision<never> | null {
  const enums = restrictedEnums(kind);
  if (enums.length === 0) return null;
  const shown = before && withDefaults(kind.fields, before);
  for (const [path, { initial, moves }] of enums) {
    const to = valueAtPath(after, path) as string | undefined;
    const from = valueAtPath(shown, path) as string | undefined;
    if (to === from) continue;
    if (to === undefined && (moves === undefined || level < LEVEL_OF.lastingMoves)) continue;
    // Use `Object.hasOwn`, because an enum value may be named `constructor`.
    const next = moves && from !== undefined && Object.hasOwn(moves, from) ? moves[from] : [];
    const allowed = from === undefined ? initial : moves && next;
    if (allowed === undefined || (to !== undefined && allowed.includes(to))) continue;
    const verb = from === undefined ? 'begins as' : `goes from ${from} to`;
    const refused = to === undefined ? 'and cannot be removed' : `not ${to}`;
    const message = `${path} ${verb} ${allowed.join(' or ') || 'nothing else'}, ${refused}`;
    return reject('RULE_VIOLATED', 'moves', message, { field: path, allowed });
  }
  return null;
}
