// Collects the type declarations that the entry points of the `trunkline` package reach.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { posix } from 'node:path';

/** A line that is not part of a comment. */
const CODE_LINE = /^(?!\s*(?:\/\*|\*|\/\/)).*$/gm;
/** A module specifier after `from`, `import` or `import(`. */
const SPECIFIER = /(\bfrom |\bimport\(|^import )(['"])([^'"]+)\2/g;

/**
 * Reads the declarations and rewrites `@trunkline/*` imports to relative paths.
 *
 * @param {readonly string[]} entries Paths such as `libs/entry-points/dist/index.d.ts`.
 * @returns {{ files: Map<string, string>, packages: Set<string> }} Text by path, as in `entry-points/index.d.ts`, and the
 *   third-party modules that are imported.
 */
export function collectDeclarations(entries) {
  const files = new Map();
  const packages = new Set();
  const reached = new Set(entries);
  for (const file of reached) {
    const rewrite = (whole, keyword, quote, specifier) => {
      const target = declarationOf(specifier, file);
      if (target === undefined) {
        packages.add(specifier);
        return whole;
      }
      reached.add(target);
      const path = posix.relative(posix.dirname(shippedPath(file)), shippedPath(target)).replace(/\.d\.ts$/, '.js');
      return `${keyword}${quote}${path.startsWith('.') ? path : `./${path}`}${quote}`;
    };
    const text = withoutInternals(readFileSync(file, 'utf8'))
      .replace(/^\/\/# sourceMappingURL=.*$/m, '')
      .replaceAll(CODE_LINE, (line) => line.replaceAll(SPECIFIER, rewrite));
    files.set(shippedPath(file), text);
  }
  return { files, packages };
}

/**
 * Removes the members that are marked `@internal`. The workspaces' own declarations keep them, because the workspaces
 * use each other's internals, and `nest build` and the linter check them against those files.
 *
 * An interface that has only internal members keeps them without the mark, because an empty one accepts every value.
 *
 * @param {string} declarations
 * @returns {string}
 */
function withoutInternals(declarations) {
  if (!declarations.includes('@internal')) return declarations;
  // An import would scan the compiler's 9 MB for its exports.
  const ts = createRequire(import.meta.url)('typescript');
  const source = ts.createSourceFile('declarations.d.ts', declarations, ts.ScriptTarget.Latest, true);
  let [kept, from] = ['', 0];
  const isInternal = (node) => ts.isInternalDeclaration(node, source);
  const isOpaque = (node) => ts.isInterfaceDeclaration(node) && !node.heritageClauses && node.members.every(isInternal);
  const visit = (node) => {
    if (!isInternal(node) && !isOpaque(node)) return ts.forEachChild(node, visit);
    kept += declarations.slice(from, node.pos);
    if (!isInternal(node)) kept += node.getFullText(source).replaceAll(/@internal ?/g, '');
    from = node.end;
  };
  ts.forEachChild(source, visit);
  return kept + declarations.slice(from);
}

/**
 * Writes the declarations. An import of an optional peer is marked, so that an app without it compiles even with
 * `skipLibCheck: false`.
 *
 * @param {ReadonlyMap<string, string>} files
 * @param {string} dir
 * @param {readonly string[]} optionalPeers
 * @returns {void}
 */
export function writeDeclarations(files, dir, optionalPeers) {
  const importsOptionalPeer = (line) =>
    [...line.matchAll(SPECIFIER)].some(([, , , specifier]) => optionalPeers.includes(packageOf(specifier)));
  for (const [path, text] of files) {
    const marked = text.replaceAll(CODE_LINE, (line) =>
      importsOptionalPeer(line) ? `// @ts-ignore optional peer\n${line}` : line,
    );
    mkdirSync(posix.dirname(`${dir}/${path}`), { recursive: true });
    writeFileSync(`${dir}/${path}`, marked);
  }
}

/** @param {string} specifier @returns {string} The package's name, without a subpath. */
export function packageOf(specifier) {
  return specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');
}

/** @param {string} specifier @param {string} importer @returns {string | undefined} Undefined for a third party. */
function declarationOf(specifier, importer) {
  if (specifier.startsWith('.')) return posix.join(posix.dirname(importer), specifier).replace(/\.js$/, '.d.ts');
  const [scope, lib, ...subpath] = specifier.split('/');
  if (scope !== '@trunkline') return undefined;
  const { exports } = JSON.parse(readFileSync(`libs/${lib}/package.json`, 'utf8'));
  return posix.join('libs', lib, exports[['.', ...subpath].join('/')].types);
}

/** @param {string} file @returns {string} */
function shippedPath(file) {
  return file.replace(/^libs\/([^/]+)\/dist\//, '$1/');
}
