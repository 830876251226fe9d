/** Parses nats-server's configuration format, and keeps the text of each entry as it was written. */

export type BrokerValue =
  | { readonly type: 'string' | 'variable'; readonly text: string }
  | { readonly type: 'map' | 'list'; readonly entries: readonly BrokerEntry[] };

export interface BrokerEntry {
  /** An entry of a list has no key. An `include` line has the key `include`. */
  readonly key: string | null;
  readonly value: BrokerValue;
  /** The lines of comment above the entry. */
  readonly comments: readonly string[];
  /** The text of the entry, without the indentation of its first line. */
  readonly text: string;
}

const depthMax = 32;

const GAP = /(?:[\s,;]|(?:#|\/\/).*)*/y;
const KEY = /"[^"\n]*"|'[^'\n]*'|[^\s"'=:{}[\]][^\s=:]*/y;
const SEPARATOR = /\s*[=:]?\s*/y;
const STRING = /"(?:[^"\\\n]|\\[tnr"\\]|\\x[\da-fA-F]{2})*"|'[^'\n]*'|[^\s"'(,;\]}][^\s,;\]}]*/y;
const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r' };

class BrokerSyntaxError extends Error {}

/**
 * Returns the entries of the body of a map or a list. Returns null if the text is malformed, or if
 * it has a string of several lines, whose value would change with its indentation.
 */
export function parseBrokerText(text: string, type: 'map' | 'list'): BrokerEntry[] | null {
  let position = 0;

  function take(pattern: RegExp): string {
    pattern.lastIndex = position;
    const match = pattern.exec(text);
    if (match === null) throw new BrokerSyntaxError();
    position = pattern.lastIndex;
    return match[0];
  }

  function readEntries(hasKeys: boolean, end: string | undefined, depth: number): BrokerEntry[] {
    if (depth > depthMax) throw new BrokerSyntaxError();
    const entries: BrokerEntry[] = [];
    for (let gap = take(GAP); text[position] !== end; gap = take(GAP)) {
      const start = position;
      const key = hasKeys ? take(KEY).replace(/^(["'])(.*)\1$/, '$2') : null;
      if (hasKeys) take(SEPARATOR);
      const value = readValue(depth);
      const comments = gap.match(/(?<=\n[ \t]*)(?:#|\/\/).*/g) ?? [];
      entries.push({ key, value, comments, text: sliceWithoutIndentation(text, start, position) });
    }
    position += 1;
    return entries;
  }

  function readValue(depth: number): BrokerValue {
    const first = text[position];
    if (first === '{' || first === '[') {
      position += 1;
      return first === '{'
        ? { type: 'map', entries: readEntries(true, '}', depth + 1) }
        : { type: 'list', entries: readEntries(false, ']', depth + 1) };
    }
    const word = take(STRING);
    if (first === '"') return { type: 'string', text: unescape(word.slice(1, -1)) };
    if (first === "'") return { type: 'string', text: word.slice(1, -1) };
    return { type: first === '$' ? 'variable' : 'string', text: word };
  }

  try {
    return readEntries(type === 'map', undefined, 0);
  } catch (error) {
    if (error instanceof BrokerSyntaxError) return null;
    throw error;
  }
}

function sliceWithoutIndentation(text: string, start: number, end: number): string {
  const firstLine = text.slice(text.lastIndexOf('\n', start) + 1, start);
  const width = firstLine.length - firstLine.trimStart().length;
  return text.slice(start, end).replace(new RegExp(`\\r?\\n[ \\t]{0,${width}}`, 'g'), '\n');
}

const unescape = (text: string): string =>
  text.replace(/((?:\\x..)+)|\\(.)/g, (_, bytes: string | undefined, char: string) =>
    bytes === undefined
      ? (ESCAPES[char] ?? char)
      : Buffer.from(bytes.replaceAll('\\x', ''), 'hex').toString(),
  );

export const entriesOf = (value: BrokerValue | undefined): readonly BrokerEntry[] =>
  value !== undefined && 'entries' in value ? value.entries : [];

export const textOf = (value: BrokerValue | undefined): string | undefined =>
  value !== undefined && 'text' in value ? value.text : undefined;

/** nats-server ignores the case of the names of settings. */
export const findSetting = (map: BrokerValue, name: string): BrokerValue | undefined =>
  entriesOf(map).findLast(({ key }) => key?.toLowerCase() === name)?.value;

/** Returns the same text for entries that differ only in layout, quotes, comments and order. */
export function canonicalize(
  { key, value }: Pick<BrokerEntry, 'key' | 'value'>,
  ignoredStrings: readonly string[] = [],
): string {
  const content =
    'text' in value
      ? JSON.stringify(value.text)
      : value.entries
          .filter((entry) => !ignoredStrings.includes(textOf(entry.value) ?? ''))
          .map((entry) => canonicalize(entry, ignoredStrings))
          .sort()
          .join();
  return `${JSON.stringify(key)}:${value.type}(${content})`;
}
