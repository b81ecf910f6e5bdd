import jestRuntime from 'jest-runtime';

/** By resolver, which lives as long as a worker, or in watch mode until a file changes. */
const caches = new WeakMap();

/**
 * Jest's runtime, except that a worker reads and transforms each module once instead of checking it for each spec file.
 * Only text is shared: each spec file still evaluates its own instance of every module.
 */
export default class CachingRuntime extends (jestRuntime.default ?? jestRuntime) {
  constructor(config, environment, resolver, transformer, _sources, ...rest) {
    if (!caches.has(resolver)) caches.set(resolver, { sources: new Map(), esm: new Map(), cjs: new Map() });
    const { sources, esm, cjs } = caches.get(resolver);
    const transform = transformer.transform.bind(transformer);
    transformer.transform = (file, options, source) => {
      const results = options.supportsStaticESM ? esm : cjs;
      if (!results.has(file)) results.set(file, transform(file, options, source));
      return results.get(file);
    };
    super(config, environment, resolver, transformer, sources, ...rest);
  }
}
