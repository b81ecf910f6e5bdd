// Jest compiles every module again for each spec file. This keeps V8's code for the later files of the same worker.
import v8 from 'node:v8';
import vm from 'node:vm';

const { SourceTextModule } = vm;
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

vm.SourceTextModule = CachedModule;
