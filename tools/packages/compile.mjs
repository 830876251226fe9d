/**
 * Compiles a package's entry points and their imports into `outDir`. Imports of this repository's
 * libraries become relative paths, so the package is self-contained. Throws if the compiler reports
 * errors in these files.
 */
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

export const repository = fileURLToPath(new URL('../..', import.meta.url));
const { config } = ts.readConfigFile(join(repository, 'tsconfig.json'), ts.sys.readFile);
const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, repository);
/** Maps each library's import name to its source path. */
const libraries = Object.fromEntries(
  Object.entries(options.paths).map(([name, [path]]) => [name, join(repository, path)]),
);
const paths = Object.fromEntries(Object.entries(libraries).map(([name, path]) => [name, [path]]));

/** Matches import specifiers of this repository's modules, in both code and type declarations. */
const NAMES = /(['"])(@metad\/[\w./-]+|\.[^'"\n]*\.js)\1/g;

/** Returns the source file that `importer` imports under a name that `NAMES` matches. */
function sourceOf(name, importer) {
  const file = name.replace(/\.js$/, '.ts');
  if (name.startsWith('.')) return join(dirname(importer), file);
  const [, library, path] = /^(@metad\/[^/]+\/?)(.*)/.exec(file);
  return libraries[name] ?? libraries[`${library}*`].replace('*', path);
}

const COMMON_JS = {
  module: ts.ModuleKind.CommonJS,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
  esModuleInterop: true,
  verbatimModuleSyntax: false,
};

/**
 * Compiles `entries`, which are paths under `rootDir`. With `typesOnly`, emits only type
 * declarations. With `isCommonJs`, emits modules that `require` can load.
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
  const host = ts.createCompilerHost(wanted);
  // Like tsc, do not parse documentation comments. They are still copied to the output.
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseForTypeErrors;
  if (isCommonJs) {
    host.readFile = (path) =>
      ts.sys
        .readFile(path)
        ?.replaceAll('createRequire(import.meta.url)', 'createRequire(__filename)');
  }
  const program = ts.createProgram(sources, wanted, host);
  const diagnostics = [];
  /** Cache of the compiler's output files, keyed by source path. */
  const outputsByPath = new Map();
  const outputsOf = (path) => {
    if (outputsByPath.has(path)) return outputsByPath.get(path);
    const source = program.getSourceFile(path);
    const outputs = [];
    const write = (file, text) => void outputs.push({ file, text });
    diagnostics.push(...program.emit(source, write, undefined, typesOnly).diagnostics);
    if (!typesOnly) diagnostics.push(...program.getSemanticDiagnostics(source));
    outputsByPath.set(path, outputs);
    return outputs;
  };
  // Follow the imports of the JavaScript output and of the type declarations separately, because
  // each may import only some of the files.
  for (const isTypes of typesOnly ? [true] : [false, true]) {
    const known = new Set(sources);
    for (const path of known) {
      const [output] = outputsOf(path).filter(({ file }) => file.endsWith('.d.ts') === isTypes);
      if (output === undefined) continue;
      const named = output.text.replace(NAMES, (_all, quote, name) => {
        const imported = sourceOf(name, path);
        if (ts.sys.fileExists(imported)) known.add(imported);
        const to = relative(dirname(path), imported).replaceAll('\\', '/').replace(/ts$/, 'js');
        return `${quote}${to.startsWith('.') ? to : `./${to}`}${quote}`;
      });
      ts.sys.writeFile(output.file, named);
    }
  }
  if (diagnostics.length === 0) return;
  throw new Error(ts.formatDiagnostics(diagnostics, host));
}
