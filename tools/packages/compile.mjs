/**
 * Compiles a package's entries and what they import into `outDir`. Names of this repository's
 * libraries become relative paths, so that the package needs nothing of it. Throws what the
 * compiler finds in these files.
 */
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

export const repository = fileURLToPath(new URL('../..', import.meta.url));
const { config } = ts.readConfigFile(join(repository, 'tsconfig.json'), ts.sys.readFile);
const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, repository);
/** Where the libraries are, by name. */
const libraries = Object.fromEntries(
  Object.entries(options.paths).map(([name, [path]]) => [name, join(repository, path)]),
);
const paths = Object.fromEntries(Object.entries(libraries).map(([name, path]) => [name, [path]]));

/** Names of modules of this repository, wherever code or types have them. */
const NAMES = /(['"])(@metad\/[a-z/-]+|\.[^'"\n]*\.js)\1/g;

const COMMON_JS = {
  module: ts.ModuleKind.CommonJS,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
  esModuleInterop: true,
  verbatimModuleSyntax: false,
};

/**
 * `entries` are paths below `rootDir`. `typesOnly`: without what is imported at run time.
 * `isCommonJs`: as modules that `require` can load.
 */
export function compile({ entries, rootDir, outDir, typesOnly = false, isCommonJs = false }) {
  const emitted = {
    declaration: true,
    emitDeclarationOnly: typesOnly,
    noCheck: typesOnly,
    sourceMap: false,
  };
  const sources = entries.map((entry) => join(rootDir, entry));
  const wanted = { ...options, ...emitted, ...(isCommonJs && COMMON_JS), paths, rootDir, outDir };
  const program = ts.createProgram(sources, wanted);
  const faults = [];
  /** What the compiler makes of a source, by its path. */
  const made = new Map();
  const outputsOf = (path) => {
    if (made.has(path)) return made.get(path);
    const source = program.getSourceFile(path);
    const outputs = [];
    const write = (file, text) => void outputs.push({ file, text });
    faults.push(...program.emit(source, write, undefined, typesOnly).diagnostics);
    if (!typesOnly) faults.push(...program.getSemanticDiagnostics(source));
    made.set(path, outputs);
    return outputs;
  };
  // What runs needs code, what is seen from outside needs types: either may need less than all.
  for (const isTypes of typesOnly ? [true] : [false, true]) {
    const known = new Set(sources);
    for (const path of known) {
      const [output] = outputsOf(path).filter(({ file }) => file.endsWith('.d.ts') === isTypes);
      if (output === undefined) continue;
      const named = output.text.replace(NAMES, (_all, quote, name) => {
        const imported = libraries[name] ?? join(dirname(path), name.replace(/\.js$/, '.ts'));
        if (ts.sys.fileExists(imported)) known.add(imported);
        const to = relative(dirname(path), imported).replaceAll('\\', '/').replace(/ts$/, 'js');
        return `${quote}${to.startsWith('.') ? to : `./${to}`}${quote}`;
      });
      ts.sys.writeFile(output.file, named);
    }
  }
  if (faults.length === 0) return;
  const host = {
    getCanonicalFileName: (name) => name,
    getCurrentDirectory: () => repository,
    getNewLine: () => '\n',
  };
  throw new Error(ts.formatDiagnostics(faults, host));
}
