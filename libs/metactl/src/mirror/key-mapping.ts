import { z } from 'zod';

/** A name in braces. With three dots, as in `{path...}`, it also matches slashes. */
const PLACEHOLDER = /\{(\w+)(\.\.\.)?\}/g;

const command = z.string().regex(/^[A-Za-z]\w{0,63}$/, 'is not a valid command name');
/**
 * Schema of one rule in the mapping file of `metactl mirror`. A rule converts the etcd or Consul
 * keys that match a pattern into metad records.
 */
const rule = z
  .strictObject({
    /** Key pattern such as `/placements/{tenantId}/{resourceId}`. */
    keys: z.string().min(1),
    /** Command to send when a key is created or changed. */
    put: command,
    /** Command to send when the last key of a record is deleted. */
    remove: command,
    /**
     * Maps each target to its path in the key's JSON value. A target is a field, or a member such
     * as `labels.team`, and may contain names of the key pattern. The path `.` selects the whole
     * value as a string, and `$` selects it as JSON.
     */
    fields: z.record(z.string(), z.string()).optional(),
    /** Fields with fixed values, which are added to every record that this rule creates. */
    set: z.record(z.string(), z.unknown()).optional(),
    /** With `omit`, null members of JSON objects are left out instead of being rejected. */
    nulls: z.literal('omit').optional(),
  })
  .superRefine(({ keys, fields = {} }, context) => {
    const report = (message: string, ...path: string[]): void =>
      context.addIssue({ code: 'custom', message, path });
    const names = placeholdersIn(keys);
    if (new Set(names).size < names.length) report('must not use a name twice', 'keys');
    if (keys.split('...}').length > 2) report('must not have more than one {name...}', 'keys');
    if (/\{[^{}]*[*+]\}|\{\*|\*\*/.test(keys)) {
      report('has no wildcards: write {name...} to match keys of any depth', 'keys');
    }
    for (const target of Object.keys(fields)) {
      const unknown = placeholdersIn(target).find((name) => !names.includes(name));
      if (unknown !== undefined) report(`{${unknown}} is not in the key pattern`, 'fields', target);
    }
  });
export const keyMappingsSchema = z.array(rule).min(1).max(100);
export type MappingRule = z.infer<typeof rule>;

/** A field of a record, or one member of that field, and the path of its value in a key's value. */
export interface Selection {
  readonly field: string;
  readonly member: string | undefined;
  readonly path: string;
}

/** The result of matching a key against the rules. */
export interface KeyMatch {
  readonly rule: MappingRule;
  /** Position of the rule in the mapping file, which determines the order of commands. */
  readonly place: number;
  /** The captured parts of the key that are fields of the record. */
  readonly captured: Readonly<Record<string, string>>;
  /** Name of the capture that may contain slashes, if any. */
  readonly deepName: string | undefined;
  /** Null if the rule has no `fields`, so that each property of the value is a field. */
  readonly selections: readonly Selection[] | null;
}

/** The rules of a mapping file. The first rule whose pattern matches a key applies. */
export class KeyMap {
  private readonly matchers: readonly ((key: string) => KeyMatch | null)[];

  constructor(readonly rules: readonly MappingRule[]) {
    this.matchers = rules.map(createMatcher);
  }

  /** The longest prefix shared by the key patterns of all rules. */
  get prefix(): string {
    const [first = '', ...others] = this.rules.map(({ keys }) => keys.split('{')[0] ?? '');
    let shared = '';
    for (const character of first) {
      if (!others.every((other) => other.startsWith(shared + character))) break;
      shared += character;
    }
    return shared;
  }

  match(key: string): KeyMatch | null {
    for (const matcher of this.matchers) {
      const match = matcher(key);
      if (match !== null) return match;
    }
    return null;
  }
}

const placeholdersIn = (text: string): string[] =>
  Array.from(text.matchAll(PLACEHOLDER), ([, name = '']) => name);

function createMatcher(rule: MappingRule, place: number): (key: string) => KeyMatch | null {
  const names = placeholdersIn(rule.keys);
  const deepName = /\{(\w+)\.\.\.\}/.exec(rule.keys)?.[1];
  const source = rule.keys.replace(/\{\w+(?:\.\.\.)?\}|[.*+?^${}()|[\]\\]/g, (token) => {
    if (token.length === 1) return `\\${token}`;
    return token.endsWith('...}') ? '(.+)' : '([^/]+)';
  });
  const pattern = new RegExp(`^${source}$`, 'su');
  const targets = Object.entries(rule.fields ?? {}).map(([target, path]) => {
    const [field = '', member] = target.replace(PLACEHOLDER, '{$1}').split(/\.(.*)/s, 2);
    return { field, member, path };
  });
  const usedInTargets = new Set(Object.keys(rule.fields ?? {}).flatMap(placeholdersIn));

  return (key) => {
    const found = pattern.exec(key);
    if (found === null) return null;
    const parts = new Map(names.map((name, at) => [name, found[at + 1] ?? '']));
    const fill = (text: string): string =>
      text.replace(PLACEHOLDER, (_all, name: string) => parts.get(name) ?? '');
    const selections = targets.map(({ field, member, path }) => ({
      field: fill(field),
      member: member === undefined ? undefined : fill(member),
      path,
    }));
    const captured = Object.fromEntries([...parts].filter(([name]) => !usedInTargets.has(name)));
    return { rule, place, captured, deepName, selections: rule.fields ? selections : null };
  };
}
