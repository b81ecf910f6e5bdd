// Compiles TypeScript with swc.
import swcJest from '@swc/jest';
import { importDirectly } from './direct-imports.mjs';

export default {
  createTransformer(options) {
    const swc = swcJest.createTransformer(options);
    const withDirectImports =
      (method) =>
      (source, ...rest) =>
        swc[method](importDirectly(source), ...rest);
    return Object.fromEntries(
      ['process', 'processAsync', 'getCacheKey'].map((name) => [name, withDirectImports(name)]),
    );
  },
};
