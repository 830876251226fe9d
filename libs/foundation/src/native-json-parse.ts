/**
 * Finds the engine's own `JSON.parse`. An application, or a module that it preloads, may have wrapped
 * the global one before metad was imported. A wrapper must not decide a log entry, because another
 * replica or a later replay may run without it.
 */

type Parse = (text: string) => unknown;
type Container = Record<string | number, unknown>;

/** This library has neither Node's types nor imports, so that it loads in any runtime. */
interface Globals {
  readonly process?: {
    getBuiltinModule?(name: 'node:vm'): { runInNewContext(code: 'JSON.parse'): Parse };
  };
}

const NATIVE_SOURCE = /^function parse\(\) \{\s*\[native code\]\s*\}$/;

/** A polyfill can make its source look native, but an ordinary function also has a `prototype`. */
export const isNativeJsonParse = (parse: Parse): boolean =>
  NATIVE_SOURCE.test(Function.prototype.toString.call(parse)) && !Object.hasOwn(parse, 'prototype');

/**
 * Returns the global `JSON.parse` if it is native. Otherwise the original is out of reach, so the result
 * uses the function of a new V8 context, which is slower because each value must be copied.
 */
export function findNativeJsonParse(): Parse {
  // oxlint-disable-next-line no-restricted-properties
  const { parse } = JSON;
  if (isNativeJsonParse(parse)) return parse;
  const vm = (globalThis as Globals).process?.getBuiltinModule?.('node:vm');
  // Only the client runs without this function, which Node has had since 20.16.
  if (vm === undefined) return parse;
  const parseInNewContext = vm.runInNewContext('JSON.parse');
  return (text) => {
    try {
      return copyIntoThisContext(parseInNewContext(text));
    } catch (error) {
      throw new SyntaxError((error as Error).message, { cause: error });
    }
  };
}

/**
 * Gives objects and arrays the prototypes of this context, which `instanceof` and deep comparisons
 * test. Does not recurse, because the depth of a request is checked only after it has been parsed.
 */
function copyIntoThisContext(value: unknown): unknown {
  const root = [value];
  const unfinished: object[] = [root];
  const copyMember = (parent: Container, key: string | number): void => {
    const member = parent[key];
    if (typeof member !== 'object' || member === null) return;
    const copy = Array.isArray(member) ? [...(member as unknown[])] : { ...member };
    parent[key] = copy;
    unfinished.push(copy);
  };
  for (let next = unfinished.pop(); next !== undefined; next = unfinished.pop()) {
    const keys = Array.isArray(next) ? next.keys() : Object.keys(next);
    for (const key of keys) copyMember(next as Container, key);
  }
  return root[0];
}
