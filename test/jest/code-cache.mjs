// Jest compiles every module again for each spec file. This keeps V8's code for the later files of the same worker.
import vm from 'node:vm';

const { SourceTextModule } = vm;
/** By module identifier. */
const compiled = new Map();

class CachedModule extends SourceTextModule {
  constructor(source, options) {
    const entry = compiled.get(options.identifier);
    // V8 compares only the length of the source.
    const cachedData = entry?.source === source ? entry.cachedData : undefined;
    super(source, { ...options, cachedData });
    if (cachedData === undefined) compiled.set(options.identifier, { source, cachedData: this.createCachedData() });
  }
}

vm.SourceTextModule = CachedModule;
