import { execFile } from 'node:child_process';
import { symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { packageRoot } from '../cluster/process/metad-node.js';

/** Bundles `node-program.mjs` into a folder, which makes a start much cheaper. Returns the script. */
export async function bundleNodeProgram(folder: string): Promise<string> {
  await symlink(join(packageRoot(), 'node_modules'), join(folder, 'node_modules'));
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }');
  await promisify(execFile)(process.execPath, [
    join(packageRoot(), 'tools/packages/bundle.mjs'),
    join(import.meta.dirname, 'node-program.mjs'),
    folder,
  ]);
  return join(folder, 'main.js');
}
