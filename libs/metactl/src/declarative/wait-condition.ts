import { formatNameSuggestion, type RecordBody } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { findClosestName, isObject } from '@metad/foundation';
import {
  awaitsReconciliation,
  fieldPaths,
  isBeingDeleted,
  isSealedText,
  isSecretField,
  keyFieldDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
} from '@metad/kinds';
import { UsageError } from '@metad/terminal/errors.js';
import { FieldTextError, parseFieldText } from '../input/field-text.js';

/** A condition of `metactl wait`. The record is null if it does not exist. */
export interface WaitCondition {
  holds(record: RecordBody | null): boolean;
  /** Describes the state that the condition examines, such as `phase is "pending"`. */
  describe(record: RecordBody): string;
}

/**
 * Parses `create`, `delete`, `reconciled`, `condition=TYPE` or `FIELD=VALUE`. Throws `UsageError` for
 * an unknown field or a value of the wrong type, because the wait could then end only by its timeout.
 */
export function parseWaitCondition(kind: KindDeclaration, text: string): WaitCondition {
  if (text === 'create' || text === 'delete') {
    return {
      holds: (record) => (record === null) === (text === 'delete'),
      describe: ({ data }) =>
        `the record ${isBeingDeleted(kind, data) ? 'is being deleted' : 'exists'}`,
    };
  }
  const reject = (reason: string): never => {
    throw new UsageError(`--for ${text}: ${reason}`);
  };
  if (text === 'reconciled') {
    if (kind.reconciled !== true) reject(`${kind.kind} is not declared with reconciled: true`);
    return {
      holds: (record) =>
        record?.data['generation'] !== undefined && !awaitsReconciliation(kind, record.data),
      describe: ({ data }) =>
        isBeingDeleted(kind, data)
          ? 'the record is being deleted'
          : ['generation', 'observedGeneration']
              .map((name) => describeValue(name, data[name]))
              .join(', '),
    };
  }
  const [, path, written] = /^([^=!<>]+)=(?!=)([^]*)$/.exec(text) ?? [];
  if (path === undefined || written === undefined) {
    return reject('expected FIELD=VALUE, create, delete or reconciled');
  }
  const root = comparableFields(kind);
  const target = resolvePath(root, path.replace(/\[(\d+)\]/g, '.$1').split('.'));
  if (target === null) {
    if (path === 'condition') return parseStatusCondition(kind, written, reject);
    const known = fieldPaths(root).map(([name]) => name);
    const near = findClosestName(path, known);
    const hint = near === null ? `; known: ${known.join(', ')}` : formatNameSuggestion(near);
    return reject(`${kind.kind} has no field ${path}${hint}`);
  }
  const { field, keys } = target;
  if (isSecretField(field) && !isSealedText(written))
    throw new UsageError(`--for: ${path} is secret, so only its sealed text can be compared`);
  if (field.type === 'enum' && !field.values.includes(written)) {
    reject(`${path} must be one of ${field.values.join(', ')}`);
  }
  let wanted: unknown;
  try {
    wanted = parseFieldText(field, written);
  } catch (error) {
    if (!(error instanceof FieldTextError)) throw error;
    reject(error.message);
  }
  const valueOf = ({ data, owner }: RecordBody): unknown =>
    keys.reduce(propertyOf, { ...(owner !== undefined && { owner }), ...data });
  return {
    holds(record) {
      const value = record === null ? undefined : valueOf(record);
      return value !== undefined && (value === written || isJsonEqual(value, wanted));
    },
    describe: (record) => describeValue(path, valueOf(record)),
  };
}

/**
 * Parses `Ready` or `Ready=False`, which tests an item of `status.conditions` as kubectl does. Case is
 * ignored, and an item whose `observedGeneration` is outdated does not count. The caller prefers a
 * field that is named `condition`.
 */
function parseStatusCondition(
  kind: KindDeclaration,
  text: string,
  reject: (reason: string) => never,
): WaitCondition {
  if (resolvePath(comparableFields(kind), ['status', 'conditions', '0', 'type']) === null) {
    reject(`${kind.kind} has no list status.conditions whose items have a type`);
  }
  const [, type, status = 'True'] = /^([^=]+)(?:=(.+))?$/.exec(text) ?? [];
  if (type === undefined) return reject('expected condition=TYPE or condition=TYPE=STATUS');
  const has = (item: unknown, name: string, wanted: string): boolean =>
    String(propertyOf(item, name)).toLowerCase() === wanted.toLowerCase();
  const find = ({ data }: RecordBody): unknown =>
    [propertyOf(data['status'], 'conditions')].flat().find((item) => has(item, 'type', type));
  const isOutdated = (record: RecordBody): boolean =>
    kind.reconciled === true &&
    Number(propertyOf(find(record), 'observedGeneration')) < Number(record.data['generation']);
  return {
    holds: (record) =>
      record !== null && has(find(record), 'status', status) && !isOutdated(record),
    describe: (record) =>
      describeValue(`the condition ${type}`, propertyOf(find(record), 'status')) +
      (isOutdated(record) ? ' for an earlier generation' : ''),
  };
}

const describeValue = (path: string, value: unknown): string =>
  `${path} is ${JSON.stringify(value) ?? 'not set'}`;

const propertyOf = (value: unknown, key: string): unknown =>
  (isObject(value) || Array.isArray(value)) && Object.hasOwn(value, key)
    ? (value as Record<string, unknown>)[key]
    : undefined;

type ObjectField = Extract<FieldDeclaration, { type: 'object' }>;

function comparableFields(kind: KindDeclaration): ObjectField {
  const key = kind.key.map((name) => [name, keyFieldDeclaration(kind, name)] as const);
  return {
    type: 'object',
    fields: {
      ...Object.fromEntries(key),
      ...kind.fields,
      ...(kind.owner && { owner: { type: 'text' } }),
      ...(kind.kind === 'shard-map' && { shards: { type: 'json' } }),
      ...(kind.kind === 'routing-table' && { routes: { type: 'json' } }),
    },
  };
}

/** Follows a path through objects, lists, maps, labels and JSON values. Returns null for an unknown field. */
function resolvePath(
  field: FieldDeclaration,
  segments: readonly string[],
): { readonly field: FieldDeclaration; readonly keys: readonly string[] } | null {
  const [first, ...rest] = segments;
  if (first === undefined || field.type === 'json') return { field, keys: segments };
  const item = itemDeclaration(field, first);
  if (item === undefined) return null;
  // The key of a label, or of a map of scalars, may itself contain dots.
  const isKeyed = field.type === 'labels' || field.type === 'map';
  if (isKeyed && !['object', 'map', 'list', 'labels', 'json'].includes(item.type)) {
    return { field: item, keys: [segments.join('.')] };
  }
  const inner = resolvePath(item, rest);
  return inner && { field: inner.field, keys: [first, ...inner.keys] };
}

function itemDeclaration(field: FieldDeclaration, key: string): FieldDeclaration | undefined {
  if (field.type === 'object') return propertyOf(field.fields, key) as FieldDeclaration | undefined;
  if (field.type === 'labels') return { type: 'text' };
  if (field.type === 'map') return field.of;
  if (field.type !== 'list' || !/^(0|[1-9]\d*)$/.test(key)) return undefined;
  const { of = 'text' } = field;
  return typeof of === 'string' ? { type: of } : of;
}
