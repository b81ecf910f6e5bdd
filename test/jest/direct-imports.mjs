// Points named imports of the libs at the files that define the names, as a bundler does for `sideEffects: false`. Jest
// evaluates modules again for each spec file, and an index would load its whole lib for the sake of one name.
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const LIBS = fileURLToPath(new URL('../../libs', import.meta.url));
const LIB_IMPORT = /^(import|export) \{([\w\s,]*)\} from '(@trunkline\/[\w/-]+)';/gm;
const DECLARATION = /^export (?:abstract |async )?(?:class|function\*?|const) (\w+)/gm;
const EXPORT_LIST = /^export \{([^}]*)\}(?: from '(.+)')?;/gm;
const EXPORT_ALL = /^export \* from '(.+)';/gm;
const COMMENT = /\/\*[^]*?\*\/|\/\/.*/g;
/** Imports stand before this. Text after it that looks like one may be a program in a template literal. */
const FIRST_STATEMENT = /^(?:export )?(?:const|let|function|async|class|describe|it)\b|$(?![^])/m;

/** Keeps the number of lines, so that stack traces stay right. A name that is not found still comes from the index. */
export function importDirectly(source) {
  const end = source.search(FIRST_STATEMENT);
  const head = source.slice(0, end).replace(LIB_IMPORT, (statement, keyword, list, specifier) => {
    const entry = entryOf(specifier);
    if (entry === undefined) return statement;
    const statements = bindingsOf(list).map(({ isType, name, alias }) => {
      if (isType) return `${keyword} type { ${name} as ${alias} } from '${specifier}';`;
      const origin = originOf(entry, name) ?? { file: specifier, name };
      return `${keyword} { ${origin.name} as ${alias} } from ${JSON.stringify(origin.file)};`;
    });
    return statements.join('') + statement.replace(/[^\n]/g, '');
  });
  return head + source.slice(end);
}

/** Follows re-exports to the file that defines a value, and its name there. */
function originOf(file, name) {
  const exported = exportsOf(file).get(name);
  return exported?.from === undefined ? exported : (originOf(exported.from, exported.as) ?? exported);
}

/** The values that a file exports, by name. A re-export of one of our files has `from`, and its name there in `as`. */
const exportsOf = memoized((file) => {
  const text = readFileSync(file, 'utf8');
  const starred = [...text.matchAll(EXPORT_ALL)].flatMap(([, specifier]) => sourceOf(specifier, file) ?? []);
  const values = new Map(starred.flatMap((source) => [...exportsOf(source)]));
  for (const [, name] of text.matchAll(DECLARATION)) values.set(name, { file, name });
  for (const [, list, specifier] of text.matchAll(EXPORT_LIST)) {
    const from = specifier && sourceOf(specifier, file);
    for (const { isType, name, alias } of bindingsOf(list))
      if (!isType) values.set(alias, { file, name: alias, from, as: name });
  }
  return values;
});

const entryOf = memoized((specifier) => {
  const [scope, lib = '', ...subpath] = specifier.split('/');
  const manifest = join(LIBS, lib, 'package.json');
  if (scope !== '@trunkline' || !existsSync(manifest)) return undefined;
  const { exports, sideEffects } = JSON.parse(readFileSync(manifest, 'utf8'));
  const source = exports?.[['.', ...subpath].join('/')]?.['trunkline-source'];
  return source === undefined || sideEffects !== false ? undefined : join(LIBS, lib, source);
});

function sourceOf(specifier, importer) {
  return specifier.startsWith('.') ? join(dirname(importer), specifier.replace(/\.js$/, '.ts')) : entryOf(specifier);
}

function bindingsOf(list) {
  const bindings = list.replace(COMMENT, '').matchAll(/(type )?(\w+)(?: as (\w+))?/g);
  return Array.from(bindings, ([, type, name, alias = name]) => ({ isType: type !== undefined, name, alias }));
}

function memoized(compute) {
  const results = new Map();
  return (key) => {
    if (!results.has(key)) results.set(key, compute(key));
    return results.get(key);
  };
}
