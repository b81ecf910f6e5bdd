// Jest compiles every module again for each spec file. This keeps V8's code for the later files of the same worker.
import v8 from 'node:v8';
import vm from 'node:vm';

const { SourceTextModule, compileFunction } = vm;
/** By module identifier. */
const compiled = new Map();

class CachedModule extends SourceTextModule {
  constructor(source, options) {
    const entry = compiled.get(options.identifier);
    // V8 compares only the length of the source, and rejects code that was compiled before a spec changed a V8 flag.
    const version = v8.cachedDataVersionTag();
    const isCached = entry?.source === source && entry.version === version;
    super(source, { ...options, cachedData: isCached ? entry.cachedData : undefined });
    if (!isCached) compiled.set(options.identifier, { source, version, cachedData: this.createCachedData() });
  }
}

/** CommonJS modules by file name. Unlike a function, a script belongs to no context, so all contexts share its bytecode. */
const scripts = new Map();
/** The `import()` handlers of the running spec file. A script must not hold one, which would keep its context alive. */
let running = { context: undefined, importers: new Map() };

function compileShared(source, parameters, options) {
  const { filename, parsingContext: context, importModuleDynamically } = options ?? {};
  if (context === undefined || importModuleDynamically === undefined)
    return compileFunction(source, parameters, options);
  if (scripts.get(filename)?.source !== source) {
    try {
      scripts.set(filename, { source, script: scriptOf(source, parameters, filename) });
    } catch {
      return compileFunction(source, parameters, options); // It accepts a shebang, and throws the errors that Jest expects.
    }
  }
  if (running.context !== context) running = { context, importers: new Map() };
  running.importers.set(filename, importModuleDynamically);
  return scripts.get(filename).script.runInContext(context);
}

function scriptOf(source, parameters, filename) {
  return new vm.Script(`(function (${parameters.join(', ')}) {\n${source}\n})`, {
    filename,
    lineOffset: -1,
    importModuleDynamically: (...args) => running.importers.get(filename)(...args),
  });
}

vm.SourceTextModule = CachedModule;
vm.compileFunction = compileShared;
