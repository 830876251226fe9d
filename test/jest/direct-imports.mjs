/**
 * Rewrites imports from a library's index file to the files that the index re-exports. A suite that
 * needs one function of `@metad/raft` then does not load the library's other modules.
 *
 * Without this step, a tenth of the quick set takes 20 instead of 17 seconds of CPU time on Node 20.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { libraries } from './modules.cjs';

const listOf = (names) => names.split(',').map((name) => name.trim());

/** Returns the file of each value that `index` re-exports under its own name. */
function reExportsOf(index) {
  const statements = readFileSync(index, 'utf8').matchAll(
    /^export \{([^}]*)\} from '(\..*)\.js'/gm,
  );
  return Object.fromEntries(
    [...statements].flatMap(([, names, path]) =>
      listOf(names)
        .filter((name) => /^\w+$/.test(name))
        .map((name) => [name, join(dirname(index), `${path}.ts`)]),
    ),
  );
}

/** The file of each re-exported value, by library and name. */
export const reExports = Object.fromEntries(
  [...libraries].map(([library, index]) => [library, reExportsOf(index)]),
);

/** Rewrites the imports at the top of compiled code. Line numbers do not change. */
export const withDirectImports = (code) =>
  // A template literal may contain the text of another program, which must stay as it is.
  code.replace(/^(?:\/\*[^]*?\*\/|\/\/.*|[^`])*/, (head) =>
    head.replace(
      /\bimport \{ ([\w, ]+) \} from ['"](@metad\/[\w/-]+)['"];$/gm,
      (_all, names, library) =>
        listOf(names)
          .map(
            (name) =>
              `import { ${name} } from ${JSON.stringify(reExports[library]?.[name] ?? library)};`,
          )
          .join(' '),
    ),
  );
