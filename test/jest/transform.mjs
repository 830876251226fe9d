/** Compiles TypeScript for Jest with swc, and applies `direct-imports.mjs` to the result. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import swc from '@swc/jest';
import { reExports, withDirectImports } from './direct-imports.mjs';

const version = createHash('sha256')
  .update(readFileSync(import.meta.filename))
  .update(readFileSync(new URL('direct-imports.mjs', import.meta.url)))
  .update(JSON.stringify(reExports))
  .digest('hex');

export default {
  createTransformer(options) {
    const inner = swc.createTransformer(options);
    const finish = ({ code, ...rest }) => ({ ...rest, code: withDirectImports(code) });
    return {
      ...inner,
      process: (...args) => finish(inner.process(...args)),
      processAsync: async (...args) => finish(await inner.processAsync(...args)),
      getCacheKey: (...args) => `${inner.getCacheKey(...args)}${version}`,
    };
  },
};
