import { canonicalJson, isObject, parseJson, replaceJsonNumbers } from '@metad/foundation';
import { withoutManagedFields, type FieldDeclaration, type KindDeclaration } from '@metad/kinds';
import { isExactNumber } from '@metad/settings/files/exact-number.js';
import { parseJsonText } from '@metad/settings/files/json-file.js';
import {
  coerceFieldTypes,
  coerceValue,
  findFieldDeclaration,
  memberDeclaration,
} from '../input/coerce-field-types.js';
import type { KeyMap, KeyMatch } from './key-mapping.js';
import type { SourceKeyValueEntry } from './key-source.js';

export type Data = Readonly<Record<string, unknown>>;

/** Identifies a record by the command that removes it. */
export interface RecordAddress {
  readonly remove: string;
  readonly key: Data;
}

/** Returns a string that is equal for the same record, whether or not its key has been typed. */
export function addressId({ remove, key }: RecordAddress): string {
  const parts = Object.entries(key).map(([name, part]) => [name, String(part)]);
  return `${remove} ${canonicalJson(Object.fromEntries(parts))}`;
}

/** A value that a source key gives to a field, or to one member of a field. */
interface Assignment {
  readonly field: string;
  readonly member: string | undefined;
  readonly value: unknown;
}

/** A source key that a rule matches, and its contribution to a record. */
export interface MappedKey {
  readonly entry: SourceKeyValueEntry;
  readonly match: KeyMatch;
  readonly address: RecordAddress;
  readonly assignments: readonly Assignment[];
  /** The reason why the key cannot be converted exactly, if it cannot. */
  readonly error: string | undefined;
}

/** The record that the source store's keys describe. */
export interface ExpectedRecord {
  readonly address: RecordAddress;
  readonly put: string;
  readonly data: Data;
  /** The fields that the source determines. If `data` lacks one, the record must lack it too. */
  readonly fields: readonly string[];
}

/** The keys of a record cannot be converted exactly. */
export class UnreadableValue extends Error {
  override readonly name = 'UnreadableValue';
}

/** Converts source keys into records. Several keys may contribute to one record. */
export class RecordMapper {
  /** `kinds` has the kind of each put command whose declaration is available. */
  constructor(
    readonly keyMap: KeyMap,
    readonly kinds: ReadonlyMap<string, KindDeclaration>,
  ) {}

  /** Returns null if no rule matches the key. */
  map(entry: SourceKeyValueEntry): MappedKey | null {
    const match = this.keyMap.match(entry.key);
    if (match === null) return null;
    const kind = this.kinds.get(match.rule.put);
    const captured = this.typed(kind, capturedFields(match, kind));
    let { error } = entry;
    let assignments: Assignment[] = [];
    try {
      if (error === undefined) assignments = select(match, entry.value ?? '', kind);
    } catch (thrown) {
      if (!(thrown instanceof UnreadableValue)) throw thrown;
      error = thrown.message;
    }
    assignments = assignments.map((each) => this.typedAssignment(kind, each));
    for (const [field, value] of Object.entries(captured)) {
      assignments.push({ field, member: undefined, value });
    }
    return {
      entry,
      match,
      address: this.address(match, captured, assignments),
      assignments,
      error,
    };
  }

  /** Returns the record of a key, or null if no rule matches it or its value names the record. */
  addressOfKey(key: string): RecordAddress | null {
    const mapped = this.map({ key, revision: '0', value: null, error: 'the value is unknown' });
    if (mapped === null) return null;
    const names = this.kinds.get(mapped.match.rule.put)?.key ?? [];
    return names.every((name) => Object.hasOwn(mapped.address.key, name)) ? mapped.address : null;
  }

  /** Combines all keys of one record. Throws `UnreadableValue` if a key is invalid or two conflict. */
  assemble(keys: readonly MappedKey[]): ExpectedRecord {
    const invalid = keys.find(({ error }) => error !== undefined);
    if (invalid !== undefined) {
      const where = keys.length > 1 ? `in ${invalid.entry.key}, ` : '';
      throw new UnreadableValue(`${where}${invalid.error}`);
    }
    const inOrder = keys.toSorted((one, other) => one.match.place - other.match.place);
    const [{ match, address }] = inOrder as [MappedKey];
    const { put } = match.rule;
    const kind = this.kinds.get(put);
    const constants = inOrder.flatMap((key) => Object.entries(key.match.rule.set ?? {}));
    const data = { ...this.typed(kind, Object.fromEntries(constants)), ...combine(inOrder, kind) };
    const isWhole = kind?.commands[put] === 'put' || keys.some(({ match }) => !match.selections);
    const fields = new Set([
      ...Object.keys(data),
      ...keys.flatMap(({ match }) => (match.selections ?? []).map(({ field }) => field)),
      ...(isWhole ? Object.keys(kind?.fields ?? {}) : []),
    ]);
    const writable = kind === undefined ? data : withoutManagedFields(kind, data);
    const present = Object.entries(writable).filter(([, value]) => value !== null);
    return { address, put, data: Object.fromEntries(present), fields: [...fields].sort() };
  }

  /** The remove command takes the kind's key fields, from wherever the rule gets them. */
  private address(match: KeyMatch, captured: Data, given: readonly Assignment[]): RecordAddress {
    const { put, remove, set = {} } = match.rule;
    const kind = this.kinds.get(put);
    if (kind === undefined) return { remove, key: captured };
    const constants = this.typed(kind, set);
    const key = kind.key.flatMap((name): [string, unknown][] => {
      const value = given.findLast(({ field }) => field === name)?.value ?? constants[name];
      return typeof value === 'string' || typeof value === 'number' ? [[name, value]] : [];
    });
    const isComplete = kind.commands[remove] === 'delete' && key.length === kind.key.length;
    return { remove, key: { ...(isComplete ? {} : captured), ...Object.fromEntries(key) } };
  }

  private typed(kind: KindDeclaration | undefined, data: Data): Data {
    return kind === undefined ? data : coerceFieldTypes(kind, data);
  }

  private typedAssignment(kind: KindDeclaration | undefined, given: Assignment): Assignment {
    const { field, member, value } = given;
    return { ...given, value: coerceValue(declarationOf(kind, field, member), value) };
  }
}

/** Returns the declaration of a field or of its member. The key of a map may contain dots. */
function declarationOf(
  kind: KindDeclaration | undefined,
  field: string,
  member?: string,
): FieldDeclaration | undefined {
  const declared = kind && findFieldDeclaration(kind, field);
  return member === undefined ? declared : declarationOfMember(declared, member);
}

function declarationOfMember(
  declared: FieldDeclaration | undefined,
  member: string,
): FieldDeclaration | undefined {
  const [name, rest] = splitMember(declared, member);
  const inner = memberDeclaration(declared, name);
  return rest === undefined ? inner : declarationOfMember(inner, rest);
}

/**
 * Splits a member's path into its first name and the rest. The path is one name if the members of
 * `declared` have no declared members of their own, so that a label may be named `app.io/name`.
 */
function splitMember(declared: FieldDeclaration | undefined, member: string): [string, string?] {
  const [name = '', rest] = member.split(/\.(.*)/s, 2);
  const type = memberDeclaration(declared, name)?.type ?? 'text';
  const hasMembers = ['object', 'map', 'list', 'labels'].includes(type);
  return rest !== undefined && hasMembers ? [name, rest] : [member];
}

/** An id cannot contain slashes, so a capture of any depth is percent-encoded if it is an id. */
function capturedFields({ captured, deepName }: KeyMatch, kind: KindDeclaration | undefined): Data {
  if (deepName === undefined || !Object.hasOwn(captured, deepName)) return captured;
  const type = (kind && findFieldDeclaration(kind, deepName)?.type) ?? 'id';
  if (type !== 'id') return captured;
  return { ...captured, [deepName]: captured[deepName]?.replace(/[%/]/g, encodeURIComponent) };
}

/** Extracts the values that a rule selects from a key's value. */
function select(
  { selections, rule }: KeyMatch,
  text: string,
  kind: KindDeclaration | undefined,
): Assignment[] {
  const isText = selections?.every(({ path }) => path === '.') ?? false;
  const json = isText ? null : parseValue(text);
  const inJson = rule.nulls ?? (kind?.commands[rule.put] === 'put' ? 'keep' : 'reject');
  const assign = (field: string, member: string | undefined, value: unknown): Assignment => {
    // A null field means that the record lacks the field.
    if (value === null && member === undefined) return { field, member, value };
    const isInJson = [undefined, member].some(
      (at) => declarationOf(kind, field, at)?.type === 'json',
    );
    const declared = isInJson ? JSON_FIELD : declarationOf(kind, field, member);
    if (value === null && nullsIn(declared, inJson) === 'omit')
      return { field, member, value: undefined };
    return { field, member, value: storable(value, field, declared, inJson) };
  };
  if (selections === null) {
    if (isObject(json)) {
      return Object.entries(json).map(([field, value]) => assign(field, undefined, value));
    }
    throw new UnreadableValue(
      'the value is not a JSON object: use `fields` in the mapping file to assign the value to a record field',
    );
  }
  return selections
    .map(({ field, member, path }) => assign(field, member, path === '.' ? text : at(json, path)))
    .filter(({ value }) => value !== undefined);
}

/**
 * Parses a value. A number that a double cannot hold becomes Infinity, which `storable` rejects, so
 * that such a number does no harm in a member that the rule does not select.
 */
function parseValue(text: string): unknown {
  const replaceInexact = (substitute: string): string =>
    replaceJsonNumbers(text, (number) => !isExactNumber(number), substitute);
  try {
    parseJson(text);
    const zeroed = replaceInexact('0');
    const value = parseJsonText(zeroed);
    return zeroed === text ? value : parseJson(replaceInexact('1e999'));
  } catch (error) {
    throw new UnreadableValue(`the value is not valid JSON: ${(error as Error).message}`);
  }
}

function at(json: unknown, path: string): unknown {
  if (path === '$') return json;
  if (typeof json !== 'object' || json === null) {
    throw new UnreadableValue(`the value is not a JSON object, so it has no member ${path}`);
  }
  return path.split('.').reduce<unknown>((parent, name) => {
    const isMember = typeof parent === 'object' && parent !== null && Object.hasOwn(parent, name);
    return isMember ? (parent as Data)[name] : undefined;
  }, json);
}

/** What happens to null inside a `json` field. Only a put can store null; in a patch it removes. */
type NullHandling = 'omit' | 'keep' | 'reject';

const JSON_FIELD: FieldDeclaration = { type: 'json' };

/** Outside `json` fields, a null member means that the member is absent. */
const nullsIn = (declared: FieldDeclaration | undefined, inJson: NullHandling): NullHandling =>
  declared?.type === 'json' ? inJson : 'omit';

/** Returns a selected value as metad stores it. Throws if that would change the value. */
function storable(
  value: unknown,
  path: string,
  declared: FieldDeclaration | undefined,
  inJson: NullHandling,
): unknown {
  const nulls = nullsIn(declared, inJson);
  if (typeof value === 'number' && !Number.isFinite(value)) {
    throw new UnreadableValue(
      `${path} is a number that cannot be stored exactly: write it as a string, or copy the whole value as a string with "."`,
    );
  }
  if (value === null) {
    if (nulls === 'keep') return null;
    throw new UnreadableValue(
      `${path} is null, which this command cannot store: add "nulls: omit" to the rule to leave out null members, or copy the whole value as a string with "."`,
    );
  }
  if (typeof value !== 'object') return value;
  const inner = (name: string | number, part: unknown): unknown =>
    storable(
      part,
      `${path}.${name}`,
      declared?.type === 'json' ? declared : memberDeclaration(declared, String(name)),
      inJson,
    );
  if (Array.isArray(value)) return value.map((part, index) => inner(index, part));
  const members = Object.entries(value).filter(([, part]) => part !== null || nulls !== 'omit');
  return Object.fromEntries(members.map(([name, part]) => [name, inner(name, part)]));
}

/** A value, and the source key that gave it. */
interface Given {
  readonly value: unknown;
  readonly key: string;
}

/** Merges the assignments of a record's keys, and throws if two of them disagree. */
function combine(keys: readonly MappedKey[], kind: KindDeclaration | undefined): Data {
  const fields = new Map<string, Map<string | undefined, Given>>();
  for (const { entry, assignments } of keys) {
    for (const { field, member, value } of assignments) {
      const members = fields.get(field) ?? new Map<string | undefined, Given>();
      fields.set(field, members);
      const rival =
        members.get(member) ?? (member === undefined ? first(members) : members.get(undefined));
      if (rival !== undefined && !(members.has(member) && isSame(rival.value, value))) {
        const target = member === undefined ? field : `${field}.${member}`;
        throw new UnreadableValue(
          rival.key === entry.key
            ? `the key and its value give ${target} different values: choose the value's fields with \`fields\``
            : `the keys ${rival.key} and ${entry.key} give ${target} of the same record different values`,
        );
      }
      members.set(member, { value, key: entry.key });
    }
  }
  const values = Array.from(fields, ([field, members]): [string, unknown] => {
    const whole = members.get(undefined);
    if (whole !== undefined) return [field, whole.value];
    const pairs = Array.from(members, ([name = '', { value }]) => [name, value] as const);
    return [field, collectMembers(field, declarationOf(kind, field), pairs)];
  });
  return Object.fromEntries(values);
}

type Member = readonly [path: string, value: unknown];

/** Builds the list or object at `path` from its members, which may be nested, as in `ref.name`. */
function collectMembers(
  path: string,
  declared: FieldDeclaration | undefined,
  members: readonly Member[],
): unknown {
  const direct = new Map<string, unknown>();
  const nested = new Map<string, Member[]>();
  for (const [member, value] of members) {
    const [name, rest] = splitMember(declared, member);
    if (rest === undefined) direct.set(name, value);
    else nested.set(name, [...(nested.get(name) ?? []), [rest, value]]);
  }
  for (const [name, inner] of nested) {
    if (direct.has(name)) {
      throw new UnreadableValue(`${path}.${name} is given both as a whole and by its members`);
    }
    direct.set(name, collectMembers(`${path}.${name}`, memberDeclaration(declared, name), inner));
  }
  return declared?.type === 'list' ? listOf(path, [...direct]) : Object.fromEntries(direct);
}

const first = <T>(map: ReadonlyMap<unknown, T>): T | undefined => map.values().next().value;

/** A number in a value equals the same digits in a key, which are always a string. */
const isSame = (one: unknown, other: unknown): boolean =>
  canonicalJson(typeof one === 'number' ? String(one) : one) ===
  canonicalJson(typeof other === 'number' ? String(other) : other);

function listOf(field: string, members: readonly Member[]): unknown[] {
  const named = members.find(([index]) => !/^(0|[1-9]\d{0,8})$/.test(index));
  if (named !== undefined) {
    throw new UnreadableValue(`${field} is a list, but "${named[0]}" is not a position in a list`);
  }
  return members.toSorted(([one], [other]) => Number(one) - Number(other)).map(([, each]) => each);
}
