// Compiles TypeScript with swc, after pointing imports of `@trunkline/testing` at the files that define the names.
// The package's index loads the broker, the bus and the conformance suite. Jest reloads modules for each spec file,
// so a spec that needs one fake would spend most of its time on them.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import swcJest from '@swc/jest';

const INDEX = new URL('../../libs/testing/src/index.ts', import.meta.url);
const TESTING_IMPORT = /^import \{([^}]*)\} from '@trunkline\/testing';/gm;
const EXPORTED_NAME = /^export (?:(?:abstract |async )?(?:class|function|const) |\{ \w+ as )(\w+)/gm;

/** The absolute path of the file that exports each value. */
const files = new Map();
for (const [, path] of readFileSync(INDEX, 'utf8').matchAll(/^export \* from '(.+)\.js';/gm)) {
  const file = fileURLToPath(new URL(`${path}.ts`, INDEX));
  for (const [, name] of readFileSync(file, 'utf8').matchAll(EXPORTED_NAME)) files.set(name, file);
}

/** Keeps the number of lines, so that stack traces stay right. A name that is not found still comes from the index. */
function importDirectly(source) {
  return source.replace(TESTING_IMPORT, (statement, list) => {
    const imports = (list.match(/\w[\w ]*\w|\w/g) ?? []).map((specifier) => {
      const file = files.get(specifier.split(' ')[0]) ?? '@trunkline/testing';
      return specifier.startsWith('type ') ? '' : `import { ${specifier} } from ${JSON.stringify(file)};`;
    });
    const types = (list.match(/\btype \w[\w ]*/g) ?? []).map((specifier) => specifier.slice('type '.length));
    const typeImport = `import type { ${types.join(', ')} } from '@trunkline/testing';`;
    return imports.join('') + typeImport + statement.replace(/[^\n]/g, '');
  });
}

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
