import { posix } from 'node:path';
import ts from 'typescript';
import { BUS_INTERNAL_USERS, DEFAULT_PORT_FILES, LAYERS, TEST_SUPPORT } from './layer-table.js';
import { isTypeScript, packageOf, type PackageLocation, type SourceTree } from './source-tree.js';

const SCOPE = '@trunkline/';
/** The entry that application tests import, including those of the sample apps. */
const TEST_KIT = 'nest/testing';
/** Subpaths that only the entry points of the `trunkline` package import. */
const ENTRY_SUBPATHS = [TEST_KIT, 'nest/transport', 'nest/api', 'bus/api', 'console/nest'];
/** The console's page is bundled, so its packages are development dependencies. */
const PAGE = 'apps/console/';
/** The page shares with its server only types, and these files without imports. */
const SHARED = ['libs/console/src/payloads/mask-fields.js', 'libs/console/src/core/copied-text.js'];
const API_TYPES = /^libs\/console\/src\/[\w/-]+\/[\w-]*api-types\.js$/;

/** Yields a message for each import that the layer table does not allow. */
export function* importViolations(tree: SourceTree): Generator<string> {
  for (const [path, text] of tree) {
    const location = packageOf(path);
    if (location === undefined || !isTypeScript(path)) continue;
    for (const imported of importsOf(text)) {
      if (imported === `${SCOPE}platform` && DEFAULT_PORT_FILES.includes(path)) continue;
      const violation = imported.startsWith('.')
        ? pathViolation(path, location, imported)
        : packageViolation(location, imported, () => isDeclared(tree, location, imported));
      if (violation !== undefined) yield `${path}: ${violation}`;
    }
  }
}

/** The modules that a file imports or re-exports, type-only ones included. */
export function importsOf(text: string): readonly string[] {
  return ts.preProcessFile(text, true, true).importedFiles.map(({ fileName }) => fileName);
}

function pathViolation(path: string, location: PackageLocation, imported: string): string | undefined {
  const target = posix.join(posix.dirname(path), imported);
  const own = `${location.kind}/${location.name}/`;
  if (!target.startsWith(own)) {
    if (!location.isShipped && !/^(libs|apps)\//.test(target)) return undefined; // A spec may import fixtures from test/.
    if (own === PAGE && (API_TYPES.test(target) || SHARED.includes(target))) return undefined;
    const other = packageOf(target)?.name;
    return `reaches into ${other ?? target} by a path; import it by its package name`;
  }
  if (location.isShipped && target === `${own}src/index.js`) return 'imports its own index; import the file';
  return undefined;
}

function packageViolation(location: PackageLocation, imported: string, isAvailable: () => boolean): string | undefined {
  if (imported.startsWith(SCOPE)) return libViolation(location, imported.slice(SCOPE.length));
  if (!location.isShipped) return undefined;
  const name = imported.split('/', imported.startsWith('@') ? 2 : 1).join('/');
  if (imported.startsWith('node:')) {
    return location.kind === 'libs' && LAYERS[location.name]?.pure === true
      ? `is pure, but imports ${imported}`
      : undefined;
  }
  const mayImportAll = location.kind === 'apps' || location.name === TEST_SUPPORT;
  if (!mayImportAll && LAYERS[location.name]?.thirdParty?.includes(name) !== true) return `may not import ${name}`;
  return isAvailable() ? undefined : `imports ${name}, which its package.json does not declare`;
}

function libViolation({ kind, name, isShipped }: PackageLocation, lib: string): string | undefined {
  if (lib === TEST_KIT && kind === 'apps' && !isShipped) return undefined;
  if (kind === 'libs' && name === 'entry-points' && ENTRY_SUBPATHS.includes(lib)) return undefined;
  if (lib === 'bus/internal' && isShipped && !BUS_INTERNAL_USERS.includes(`${kind}/${name}`))
    return `may not import ${lib}`;
  if (lib === 'bus/engine' || lib === 'bus/internal') return libViolation({ kind, name, isShipped }, 'bus');
  if (lib.includes('/')) return `imports the internal path ${lib}; import @trunkline/${lib.split('/')[0]}`;
  if (LAYERS[lib] === undefined && lib !== TEST_SUPPORT)
    return `may not import ${lib}: it is an app, or there is no such lib`;
  if (!isShipped) return undefined;
  if (kind === 'libs' && lib === name) return 'imports its own index; import the file';
  if (name === TEST_SUPPORT) return undefined;
  if (lib === TEST_SUPPORT) return `may not import ${lib}: it is for tests only`;
  const isAllowed = kind === 'apps' || LAYERS[name]?.imports.includes(lib) === true;
  return isAllowed ? undefined : `may not import ${lib}`;
}

function isDeclared(tree: SourceTree, { kind, name }: PackageLocation, imported: string): boolean {
  const manifest = tree.get(`${kind}/${name}/package.json`) ?? '{}';
  const declared =
    `${kind}/${name}/` === PAGE ? Object.keys(JSON.parse(manifest).devDependencies) : dependenciesOf(manifest);
  return declared.some((dependency) => imported === dependency || imported.startsWith(`${dependency}/`));
}

/** The package names in dependencies, peerDependencies and optionalDependencies. */
export function dependenciesOf(packageJson: string): readonly string[] {
  const parsed = JSON.parse(packageJson) as Readonly<Record<string, Readonly<Record<string, string>> | undefined>>;
  const groups = [parsed['dependencies'], parsed['peerDependencies'], parsed['optionalDependencies']];
  return groups.flatMap((group) => Object.keys(group ?? {}));
}
