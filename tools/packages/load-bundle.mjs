/**
 * Loads a bundle together with the bytecode that the build has saved for it. The build copies this
 * file into the bundle's folder.
 *
 * Node's own compile cache saves only the top level of a file, but most of a start is spent on
 * compiling functions at their first call. The build therefore runs the bundle's `warmUp` and saves
 * all that V8 has compiled by then. That bytecode suits only the same text, version of Node,
 * platform and V8 flags. In any other case the bundle is compiled as usual.
 */
import { isAscii } from 'node:buffer';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';
import { enableSourceMappedTraces } from './traces.mjs';

const file = join(import.meta.dirname, 'bundle.cjs');
/** The bytecode includes this name, so it must not depend on where the bundle is installed. */
const scriptName = 'metad-bundle';

/** Returns the exports of the bundle. */
export function loadBundle() {
  const text = readFileSync(file);
  const { version, platform, arch } = process;
  const key = [version, platform, arch, cachedDataVersionTag(), crc32(text)].join('-');
  const bytecodeFile = join(import.meta.dirname, `${key}.bytecode`);
  // Node keeps a large Latin-1 string outside the heap, which spares the start a full collection.
  const script = new Script(text.toString(isAscii(text) ? 'latin1' : 'utf8'), {
    filename: scriptName,
    cachedData: existsSync(bytecodeFile) ? readFileSync(bytecodeFile) : undefined,
  });
  enableSourceMappedTraces(scriptName, file);
  const module = {};
  script.runInThisContext()(module, createRequire(file), import.meta);
  return { ...module.exports, script, bytecodeFile };
}

/** `warmUp` must not change a V8 flag, or V8 would reject the bytecode in a new process. */
export async function saveBytecode() {
  const { warmUp, script, bytecodeFile } = loadBundle();
  await warmUp();
  writeFileSync(bytecodeFile, script.createCachedData());
}
