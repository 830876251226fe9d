import { z } from 'zod';
import { isObject } from '@metad/foundation';
import type { Entry } from './key-source.js';

type Data = Readonly<Record<string, unknown>>;

const command = z.string().regex(/^[A-Za-z]\w{0,63}$/, 'is no name of a command');
/** How keys of one form become records. */
const mapping = z.strictObject({
  /** `/placements/{tenantId}/{resourceId}`: in braces stands a field, up to the next slash. */
  keys: z.string().min(1),
  /** Sent when a key appears or changes. */
  put: command,
  /** Sent when it is removed, with the fields of the key alone. */
  remove: command,
  /** Field → where it stands in the value, which is JSON; `.` is the whole value as a text. */
  fields: z.record(z.string(), z.string()).optional(),
  /** Fields that are the same in all of them. */
  set: z.record(z.string(), z.unknown()).optional(),
});
export const mappings = z.array(mapping).min(1).max(100);
type KeyMapping = z.infer<typeof mapping>;

/** What a key means here. `place` is that of its mapping: those that stand first go first. */
export interface Meant {
  readonly place: number;
  readonly isRemoval: boolean;
  readonly command: string;
  readonly data: Data;
}

export class UnreadableValue extends Error {
  override readonly name = 'UnreadableValue';
}

export class KeyMappings {
  private readonly forms: readonly RegExp[];

  constructor(private readonly mappings: readonly KeyMapping[]) {
    this.forms = mappings.map(({ keys }) => formOf(keys));
  }

  /** What all keys begin with that a mapping is about. */
  get prefix(): string {
    const [first = '', ...others] = this.mappings.map(({ keys }) => keys.split('{')[0] ?? '');
    const isShared = (length: number): boolean =>
      others.every((other) => other.startsWith(first.slice(0, length)));
    let length = first.length;
    while (!isShared(length)) length -= 1;
    return first.slice(0, length);
  }

  /** Null where no mapping is about the key. Throws `UnreadableValue`. */
  meant({ key, value }: Pick<Entry, 'key' | 'value'>): Meant | null {
    for (const [place, mapping] of this.mappings.entries()) {
      const named = this.forms[place]?.exec(key)?.groups;
      if (named === undefined) continue;
      const isRemoval = value === null;
      const said = isRemoval ? {} : { ...mapping.set, ...fieldsOf(mapping, value) };
      const command = isRemoval ? mapping.remove : mapping.put;
      return { place, isRemoval, command, data: { ...said, ...named } };
    }
    return null;
  }
}

function formOf(keys: string): RegExp {
  const parts = keys.split(/\{(\w+)\}/);
  const source = parts.map((part, at) =>
    at % 2 === 1 ? `(?<${part}>[^/]+)` : part.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'),
  );
  return new RegExp(`^${source.join('')}$`, 'u');
}

/** Without `fields`, the members of the value are the fields. */
function fieldsOf({ fields }: KeyMapping, value: string): Data {
  const wanted = Object.entries(fields ?? {});
  const isText = fields !== undefined && wanted.every(([, path]) => path === '.');
  const read: unknown = isText ? null : parsed(value);
  if (fields === undefined) {
    if (isObject(read)) return read;
    throw new UnreadableValue('the value is no JSON object: say with `fields` what it holds');
  }
  const found = wanted.map(([field, path]) => [field, path === '.' ? value : at(read, path)]);
  return Object.fromEntries(found.filter(([, each]) => each !== undefined)) as Data;
}

function parsed(value: string): unknown {
  try {
    return JSON.parse(value);
  } catch (error) {
    throw new UnreadableValue(`the value is no JSON: ${(error as Error).message}`);
  }
}

const at = (value: unknown, path: string): unknown =>
  path.split('.').reduce<unknown>((each, name) => (isObject(each) ? each[name] : undefined), value);
