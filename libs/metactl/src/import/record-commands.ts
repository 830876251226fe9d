import type { CommandPrecondition } from '@metad/contract';
import { isObject } from '@metad/foundation';
import {
  fieldPaths,
  findRecordCreationCommand,
  isImplicitlyEmpty,
  valueAtPath,
  withoutManagedFields,
  type KindDeclaration,
} from '@metad/kinds';
import {
  computedFieldsOf,
  isCheckedField,
  pathsOfConstraint,
  siblingConstraintsOf,
} from '@metad/kinds/rules';

type Data = Readonly<Record<string, unknown>>;

/** The properties of an exported record that are needed to create it again. */
export interface ExportedRecord {
  readonly data: Data;
  readonly owner?: string;
  readonly ownedUntil?: string;
  readonly updatedAt?: string;
}

export interface RecordCommand {
  readonly command: string;
  readonly data: Data;
  readonly expect?: CommandPrecondition;
  readonly knownFields?: readonly string[];
}

/** The commands that create a record again. They must be sent in the order of these properties. */
export interface RecordCommands {
  /**
   * Commands that create the record with the `initial` values of its enum fields and follow the
   * allowed `moves` up to the last step. The first command expects that the record is absent. The
   * list is empty if the record can be created directly, and null if no such path can be used.
   */
  readonly transitions: readonly RecordCommand[] | null;
  /** Commands that write the record's data. The list is empty if the kind has no such command. */
  readonly writes: readonly RecordCommand[];
  /** The command that gives the record to its owner, if it has one. */
  readonly claims: readonly RecordCommand[];
}

/** The range of a time to live that the server accepts. */
const minTtlMs = 100;
const maxTtlMs = 30 * 24 * 3_600_000;

/**
 * Returns the commands that create a record again with its data and its owner. The result does not
 * depend on the current time, so that a repeated import sends identical commands.
 */
export function commandsToRecreateRecord(
  kind: KindDeclaration,
  record: ExportedRecord,
): RecordCommands {
  const data = withoutDefaults(kind, withoutManagedFields(kind, record.data));
  return {
    transitions: transitionCommands(kind, data),
    writes: writeCommands(kind, data),
    claims: claimCommands(kind, record),
  };
}

/** Removes empty lists and label maps, which the server supplies when they are omitted, unless it keeps the stored value. */
const withoutDefaults = (kind: KindDeclaration, data: Data): Data =>
  Object.fromEntries(
    Object.entries(data).filter(
      ([name, value]) =>
        kind.fields[name]?.commandsOnly === true || !isImplicitlyEmpty(kind, name, value),
    ),
  );

function writeCommands(kind: KindDeclaration, data: Data): readonly RecordCommand[] {
  if (kind.kind === 'shard-map') return [{ command: 'CreateShardMap', data }];
  if (kind.kind === 'routing-table') {
    const { table, routes } = data;
    if (!Array.isArray(routes) || !routes.every(isObject)) return [];
    return routes.map((route) => ({ command: 'PutRoute', data: { table, ...route } }));
  }
  const command = findRecordCreationCommand(kind);
  return command === undefined ? [] : [{ command, data }];
}

function transitionCommands(kind: KindDeclaration, data: Data): readonly RecordCommand[] | null {
  const command = findRecordCreationCommand(kind);
  if (command === undefined) return [];
  const paths = new Map<string, readonly string[]>();
  for (const [name, field] of fieldPaths(kind)) {
    const value = valueAtPath(data, name);
    if (field.type !== 'enum' || field.initial === undefined || typeof value !== 'string') continue;
    // The server rejects a value that is not declared, and its message lists the declared values.
    if (!field.values.includes(value)) return [];
    if (field.initial.includes(value)) continue;
    const path = shortestPath(field.initial, value, (from) => {
      if (field.moves === undefined) return field.values;
      return Object.hasOwn(field.moves, from) ? (field.moves[from] ?? []) : [];
    });
    // An intermediate value of a field in a unique constraint could collide with another record.
    const unique = [
      ...siblingConstraintsOf(kind).map(pathsOfConstraint),
      ...(kind.uniqueInNamespace ?? []),
    ];
    if (path === null || unique.flat().includes(name)) return null;
    if (isClosedToPuts(kind, name) || isInputOfComputedField(kind, name)) return null;
    // A check may forbid an intermediate value together with the final values of the other fields.
    if (isCheckedField(kind, name)) return null;
    paths.set(name, path);
  }
  const steps = Math.max(1, ...[...paths.values()].map((path) => path.length)) - 1;
  return Array.from({ length: steps }, (_, step) => {
    const values = [...paths].map(([name, path]) => [name, path[step] ?? path.at(-1)] as const);
    return {
      command,
      data: values.reduce((all, [path, value]) => withValueAt(all, path.split('.'), value), data),
      ...(step === 0 && { expect: { absent: true } }),
    };
  });
}

/** Returns true if no put can change the field at a path, or an object that contains it. */
const isClosedToPuts = (kind: KindDeclaration, path: string): boolean =>
  fieldPaths(kind).some(
    ([other, { immutable, commandsOnly }]) =>
      (immutable ?? commandsOnly) && `${path}.`.startsWith(`${other}.`),
  );

/** An intermediate value of such a field would contradict the final value of the computed one. */
const isInputOfComputedField = (kind: KindDeclaration, path: string): boolean =>
  computedFieldsOf(kind).all.some(({ inputs }) => inputs.includes(path.replace(/\..*/, '')));

/** Returns a copy of the data in which an existing nested field has another value. */
export const withValueAt = (
  data: Data,
  [name = '', ...rest]: readonly string[],
  value: unknown,
): Data => ({
  ...data,
  [name]: rest.length === 0 ? value : withValueAt(data[name] as Data, rest, value),
});

/** Searches breadth first, and returns the values from one of `starts` to `goal`, or null. */
function shortestPath(
  starts: readonly string[],
  goal: string,
  successorsOf: (value: string) => readonly string[],
): readonly string[] | null {
  const paths = new Map(starts.map((start) => [start, [start]]));
  for (const [value, path] of paths) {
    if (value === goal) return path;
    for (const next of successorsOf(value)) {
      if (!paths.has(next)) paths.set(next, [...path, next]);
    }
  }
  return null;
}

function claimCommands(kind: KindDeclaration, record: ExportedRecord): readonly RecordCommand[] {
  const { data, owner, ownedUntil, updatedAt = '' } = record;
  const command = Object.keys(kind.commands).find((name) => kind.commands[name] === 'claim');
  if (owner === undefined || command === undefined) return [];
  const key = Object.fromEntries(kind.key.map((name) => [name, data[name]]));
  if (ownedUntil === undefined) return [{ command, data: { ...key, owner } }];
  // A record does not show its owner's time to live. The time that remained at the record's last
  // change is the closest value.
  const remainingMs = Date.parse(ownedUntil) - Date.parse(updatedAt);
  const ttlMs = Math.min(Math.max(remainingMs, minTtlMs), maxTtlMs);
  return [{ command, data: { ...key, owner, ttlMs } }];
}
