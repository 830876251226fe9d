/**
 * Compiles TypeScript for Jest with swc. Jest runs each suite in its own VM context, where every
 * lookup of a global name such as `Math` or `Map` passes through an interceptor. CPU-bound suites
 * such as the simulation spend up to 40% of their time there, so this transformer copies the
 * built-in globals into constants of each module. Globals that a test may replace (timers, `Date`,
 * `fetch`, `process`) are not copied.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import swc from '@swc/jest';
import { reExports, withDirectImports } from './direct-imports.mjs';

const NAMES = [
  'Array',
  'ArrayBuffer',
  'BigInt',
  'Boolean',
  'Buffer',
  'DataView',
  'Error',
  'Infinity',
  'Int32Array',
  'JSON',
  'Map',
  'Math',
  'NaN',
  'Number',
  'Object',
  'Promise',
  'RangeError',
  'Reflect',
  'Set',
  'String',
  'Symbol',
  'TextDecoder',
  'TextEncoder',
  'TypeError',
  'Uint8Array',
  'Uint32Array',
  'Float64Array',
  'WeakMap',
  'WeakSet',
];
const version = createHash('sha256')
  .update(readFileSync(import.meta.filename))
  .update(readFileSync(new URL('direct-imports.mjs', import.meta.url)))
  .update(JSON.stringify(reExports))
  .digest('hex');

/** Puts the constants at the start of the first line, so that line numbers do not change. */
function withConstants(code) {
  const used = NAMES.filter((name) => new RegExp(`\\b${name}\\b`).test(code));
  return used.length === 0 ? code : `const { ${used.join(', ')} } = globalThis; ${code}`;
}

export default {
  createTransformer(options) {
    const inner = swc.createTransformer(options);
    const finish = ({ code, ...rest }) => ({
      ...rest,
      code: withConstants(withDirectImports(code)),
    });
    return {
      ...inner,
      process: (...args) => finish(inner.process(...args)),
      processAsync: async (...args) => finish(await inner.processAsync(...args)),
      getCacheKey: (...args) => `${inner.getCacheKey(...args)}${version}`,
    };
  },
};
