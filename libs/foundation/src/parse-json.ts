/**
 * Parses JSON without a fault of Node 24 and 26 (https://github.com/nodejs/node/issues/63785). V8 takes
 * a key that has an escape for an earlier key that equals the beginning of its undecoded text, so the
 * key `"\n"` can become a backslash. The result depends on what the process has parsed before, so
 * replicas would differ.
 */
const parseNatively = JSON.parse;

/** Matches the end of every key that has an escape, and rarely other text. */
const ESCAPED_KEY = /\\.[^"\\]*"\s*:/;
/**
 * Matches the strings, brackets, numbers and literals of valid JSON. A string ends at the first quote
 * that follows an even number of backslashes. A pattern that matched each escape would overflow the stack.
 */
const TOKENS = /".*?(?<!\\)(?:\\\\)*"|[[\]{}]|[^\s"[\]{},:]+/gs;

/** Returns what `JSON.parse` should, and throws the same errors. */
export function parseJson(text: string): unknown {
  const value: unknown = parseNatively(text);
  return text.includes('\\') && ESCAPED_KEY.test(text) ? buildFromTokens(text) : value;
}

/**
 * Makes `JSON.parse` use `parseJson`, also in dependencies such as Express. Only metad's own programs
 * call this, once in each thread. The client leaves the globals of an application alone.
 */
export function repairJsonParse(): void {
  JSON.parse = (text, reviver): unknown =>
    reviver === undefined ? parseJson(`${text}`) : parseNatively(text, reviver);
}

/** Does not recurse, because the depth of a request is checked only after it has been parsed. */
function buildFromTokens(validJson: string): unknown {
  const outerItems: unknown[][] = [];
  let items: unknown[] = [];
  for (const [token] of validJson.matchAll(TOKENS)) {
    if (token === '{' || token === '[') {
      outerItems.push(items);
      items = [];
    } else if (token === '}' || token === ']') {
      const closed = token === '}' ? toObject(items) : items;
      items = outerItems.pop() ?? [];
      items.push(closed);
    } else {
      items.push(parseNatively(token));
    }
  }
  return items[0];
}

function toObject(keysAndValues: readonly unknown[]): object {
  const entries: [string, unknown][] = [];
  for (let at = 0; at < keysAndValues.length; at += 2)
    entries.push([keysAndValues[at] as string, keysAndValues[at + 1]]);
  return Object.fromEntries(entries);
}
