/**
 * Makes a worker compile each module once, not once for each suite. Every suite still evaluates the
 * modules in its own context, so suites share code but no objects. Jest has no option for this, so
 * this module replaces the two functions of `node:vm` with which Jest compiles.
 */
import vm from 'node:vm';

const { compileFunction, Script, SourceTextModule } = vm;

/** The source and the compiled code of each module, by file. */
const commonJsModules = new Map();
const esModules = new Map();

/** A script can run in many contexts, and keeps the code of every function that has been called. */
function compileScript(source, parameters, filename) {
  // An `import()` is bound to the suite that compiled it, and a function cannot begin with `#!`.
  if (/^#!|\bimport\(/.test(source)) return undefined;
  return new Script(`(function (${parameters}) {\n${source}\n})`, { filename, lineOffset: -1 });
}

vm.compileFunction = (source, parameters, options) => {
  const { filename, parsingContext } = options ?? {};
  // The wrapper would shift the offsets by which the coverage of this repository's files is reported.
  if (!parsingContext || !filename?.includes('node_modules')) {
    return compileFunction(source, parameters, options);
  }
  if (commonJsModules.get(filename)?.source !== source) {
    commonJsModules.set(filename, { source, script: compileScript(source, parameters, filename) });
  }
  const { script } = commonJsModules.get(filename);
  return script?.runInContext(parsingContext) ?? compileFunction(source, parameters, options);
};

/** An ES module belongs to one context, so later suites get a copy of its compiled code. */
vm.SourceTextModule = new Proxy(SourceTextModule, {
  construct(_class, [source, options]) {
    const earlier = esModules.get(options?.identifier);
    if (earlier?.source === source) {
      try {
        return new SourceTextModule(source, { ...options, cachedData: earlier.cachedData });
      } catch (error) {
        // V8 rejects the code if a suite has changed one of V8's flags in the meantime.
        if (error.code !== 'ERR_VM_MODULE_CACHED_DATA_REJECTED') throw error;
      }
    }
    const module = new SourceTextModule(source, options);
    esModules.set(module.identifier, { source, cachedData: module.createCachedData() });
    return module;
  },
});
