import { NAME_PATTERN } from '../subjects.js';

/**
 * Says which namespaces have all their records in one partition. The key `*` stands for every
 * namespace that has no key of its own. A number names the partition, `true` derives it from the
 * namespace's name, and `false` spreads the namespace by partition key.
 */
export type GatheredNamespaces = Readonly<Record<string, boolean | number>>;

/** Determines the partition of every record. It changes only with the cluster's incarnation. */
export interface Layout {
  readonly partitions: number;
  /** Absent if every namespace is spread. */
  readonly gathered?: GatheredNamespaces | undefined;
}

export const OTHER_NAMESPACES = '*';
/** A new cluster gathers every namespace, unless its settings say otherwise. */
export const DEFAULT_GATHERED_NAMESPACES = OTHER_NAMESPACES;
const NONE = 'none';
const entriesMax = 256;

/**
 * Parses a list such as `prod=3,staging` or `*,-events`. Returns undefined for `none`, and throws a
 * `SyntaxError` whose message can follow the name of the setting.
 */
export function parseGatheredNamespaces(text: string): GatheredNamespaces | undefined {
  if (text.trim() === NONE) return undefined;
  const entries = text.split(',').map((part) => parseEntry(part.trim()));
  if (entries.length > entriesMax) throw new SyntaxError(`must have at most ${entriesMax} entries`);
  const names = entries.map(([name]) => name);
  const repeated = names.find((name, at) => names.indexOf(name) !== at);
  if (repeated !== undefined) throw new SyntaxError(`names ${repeated} twice`);
  const [excepted] = entries.find(([, place]) => place === false) ?? [];
  if (excepted !== undefined && !names.includes(OTHER_NAMESPACES))
    throw new SyntaxError(`has the exception -${excepted}, which needs *, as in *,-${excepted}`);
  return Object.fromEntries(entries);
}

function parseEntry(entry: string): [name: string, place: boolean | number] {
  if (entry === OTHER_NAMESPACES) return [entry, true];
  const [, pinned, partition] = /^(.*)=([1-9]\d{0,4})$/.exec(entry) ?? [];
  const isException = pinned === undefined && entry.startsWith('-');
  const name = pinned ?? entry.slice(Number(isException));
  if (NAME_PATTERN.test(name))
    return [name, pinned === undefined ? !isException : Number(partition)];
  throw new SyntaxError(
    `has the entry ${JSON.stringify(entry)}, but each must be *, a namespace, -namespace or namespace=partition`,
  );
}

/** The inverse of `parseGatheredNamespaces`. Equal sets have equal texts. */
export function formatGatheredNamespaces(gathered: GatheredNamespaces = {}): string {
  const entries = Object.keys(gathered)
    .sort()
    .map((name) => {
      const place = gathered[name];
      return typeof place === 'number' ? `${name}=${place}` : place === true ? name : `-${name}`;
    });
  return entries.join(',') || NONE;
}

/** Returns why a cluster cannot have the layout, or null if it can. */
export function findLayoutError({ partitions, gathered = {} }: Layout): string | null {
  const [name, place] = Object.entries(gathered).find(([, one]) => Number(one) > partitions) ?? [];
  if (name === undefined) return null;
  return `the namespace ${name} is assigned to partition ${place}, but the last partition is ${partitions}`;
}
