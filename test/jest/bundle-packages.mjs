/**
 * Jest's global setup. Jest loads every module again for each suite, and Nest, RxJS, zod and
 * fast-check consist of more than a thousand. This step bundles them into a few files, once for
 * each state of the lock file. The entry points share chunks, so each class still exists once.
 *
 * Without the bundles, a tenth of the quick set takes 20 instead of 17 seconds of CPU time on Node 20.
 */
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { BUNDLED, bundleFolder, isInBundledPackage, root } from './modules.cjs';

/** Dependencies of the bundled packages that no suite imports, so they are bundled with them. */
const PRIVATE_DEPENDENCIES = ['iterare', 'pure-rand', 'tslib'];

const otherPackagesAreExternal = {
  name: 'other packages are external',
  setup({ onResolve }) {
    onResolve({ filter: /^[^./]/ }, ({ path }) => {
      // RxJS exports only CommonJS to Node, and a bundle of that would have no named exports.
      if (/^rxjs(\/|$)/.test(path)) {
        return {
          path: join(root, 'node_modules', path.replace('rxjs', 'rxjs/dist/esm'), 'index.js'),
        };
      }
      return isInBundledPackage(path) || PRIVATE_DEPENDENCIES.includes(path)
        ? undefined
        : { path, external: true };
    });
  },
};

export default async function bundlePackages() {
  if (existsSync(bundleFolder)) return;
  const staging = `${bundleFolder}.${process.pid}`;
  await build({
    entryPoints: {
      ...Object.fromEntries(BUNDLED.map((name) => [name, name])),
      'fast-check': join(import.meta.dirname, 'fast-check.mjs'),
    },
    absWorkingDir: root,
    outdir: staging,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    logLevel: 'error',
    plugins: [otherPackagesAreExternal],
  });
  try {
    renameSync(staging, bundleFolder);
  } catch (error) {
    // Another run may have finished the same bundle first.
    if (!existsSync(bundleFolder)) throw error;
    rmSync(staging, { recursive: true });
  }
}
