/**
 * Parses JSON so that the result depends on the text alone, which the global `JSON.parse` does not
 * ensure. An application may wrap it, and some versions of Node have a fault
 * (https://github.com/nodejs/node/issues/63785): V8 takes a key that has an escape for an earlier key
 * that equals the beginning of its undecoded text, so the key `"\n"` can become a backslash. That
 * depends on what the process has parsed before, so replicas would differ.
 */
import { forEachJsonToken } from './json-tokens.js';
import { findNativeJsonParse, isNativeJsonParse } from './native-json-parse.js';

const parseNatively = findNativeJsonParse();

/** Matches the end of every key that has an escape, and rarely other text. */
const ESCAPED_KEY = /\\.[^"\\]*"\s*:/;

/**
 * Returns what the native `JSON.parse` should, and throws the same errors. It never calls a wrapper of
 * that function, and reads escaped keys correctly on every version of Node.
 */
export function parseJson(text: string): unknown {
  const value = parseNatively(text);
  return mayHaveEscapedKey(text) ? buildFromTokens(text) : value;
}

/** Returns false if every version of Node parses the text correctly. */
export function mayHaveEscapedKey(text: string): boolean {
  return text.includes('\\') && ESCAPED_KEY.test(text);
}

/** The fault appeared after Node 22, and is fixed in 24.24 and 26.15. */
export function mayMisreadEscapedKeys(nodeVersion: string): boolean {
  const [major = 0, minor = 0] = nodeVersion.split('.').map(Number);
  if (major === 24) return minor < 24;
  if (major === 26) return minor < 15;
  return major === 23 || major === 25;
}

/**
 * Makes the global `JSON.parse` use `parseJson` for the sake of dependencies, if this version of Node may
 * have the fault and nothing else has wrapped the function. Only metad's own programs call this.
 * `serve()` and the client leave the globals of an application alone, so no code may rely on it.
 */
export function repairJsonParse(nodeVersion: string): void {
  /* oxlint-disable no-restricted-properties */
  const { parse } = JSON;
  if (!mayMisreadEscapedKeys(nodeVersion) || !isNativeJsonParse(parse)) return;
  JSON.parse = (text, reviver): unknown =>
    reviver === undefined ? parseJson(`${text}`) : parse(text, reviver);
  /* oxlint-enable no-restricted-properties */
}

/** Does not recurse, because the depth of a request is checked only after it has been parsed. */
function buildFromTokens(validJson: string): unknown {
  const outerItems: unknown[][] = [];
  let items: unknown[] = [];
  forEachJsonToken(validJson, (type, start, end) => {
    if (type === 'open') {
      outerItems.push(items);
      items = [];
    } else if (type === 'close') {
      const closed = validJson.charAt(start) === '}' ? toObject(items) : items;
      items = outerItems.pop() ?? [];
      items.push(closed);
    } else {
      items.push(parseNatively(validJson.slice(start, end)));
    }
  });
  return items[0];
}

function toObject(keysAndValues: readonly unknown[]): object {
  const entries: [string, unknown][] = [];
  for (let at = 0; at < keysAndValues.length; at += 2)
    entries.push([keysAndValues[at] as string, keysAndValues[at + 1]]);
  return Object.fromEntries(entries);
}
