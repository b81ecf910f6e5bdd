// Bundles the compiler's output. Node then reads a dozen files instead of five hundred, which saves a quarter of a
// second at every start.
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { builtinModules, isBuiltin } from 'node:module';
import { isAbsolute, join } from 'node:path';
import { rolldown } from 'rolldown';
import { esmExternalRequirePlugin } from 'rolldown/plugins';
import { precomputedModules } from './precomputed.mjs';
import { packageFolderOf } from './third-party.mjs';

const THIRD_PARTY_CHUNK = 'third-party-';
const NODE_MODULES = builtinModules.flatMap((name) => [name, `node:${name}`]);

/**
 * Every app loads nearly all of the kernel and the bus, which automatic splitting would spread over sixty files. A group
 * also takes the modules that it imports, unless an earlier one has them. The broker and the client need only parts of
 * `shared`, and the CLI's help and the codecs only `bus-core`, so these groups keep them from loading the whole bus.
 *
 * @type {import('rolldown').CodeSplittingGroup[]}
 */
const LIB_CHUNKS = [
  { name: 'kernel', test: /[\\/]libs[\\/]kernel[\\/]dist[\\/]/ },
  { name: 'shared', test: /[\\/]libs[\\/](platform|job-store|call-router)[\\/]dist[\\/]/, entriesAware: true },
  { name: 'bus-core', test: /[\\/]libs[\\/]bus[\\/]dist[\\/]core[\\/]/ },
  { name: 'bus', test: /[\\/]libs[\\/]bus[\\/]dist[\\/]/ },
];

/**
 * @typedef {object} Bundle
 * @property {Record<string, string>} input Compiled entry modules by output name.
 * @property {string} dir Output directory.
 * @property {'esm' | 'cjs'} format
 * @property {boolean} inlineWorkspaces Whether `@trunkline/*` imports are bundled too.
 * @property {readonly string[]} [inlinePackages] Third-party packages to bundle, with everything that they import.
 * @property {(code: string) => string} [edit] Changes the code of each output file, without moving a line.
 */

/**
 * Writes one file per entry. Code that entries share, or import lazily, goes into chunks, so each class exists once.
 *
 * @param {Bundle} bundle
 * @returns {Promise<import('rolldown').OutputChunk[]>}
 */
export async function writeBundle({
  input,
  dir,
  format,
  inlineWorkspaces,
  inlinePackages = [],
  edit = (code) => code,
}) {
  /** @type {(id: string, importer?: string) => boolean} */
  const isInlined = (id, importer = '') =>
    (inlineWorkspaces && id.startsWith('@trunkline/')) ||
    inlinePackages.some((name) => id === name || id.startsWith(`${name}/`)) ||
    packageFolderOf(importer) !== undefined;
  const build = await rolldown({
    input,
    platform: 'node',
    tsconfig: false,
    resolve: { conditionNames: ['trunkline-modules', 'node'] },
    external: (id, importer) => isPackage(id) && !isBuiltin(id) && !isInlined(id, importer),
    checks: { pluginTimings: false },
    plugins: [
      // Otherwise the ESM build would call createRequire(import.meta.url) on load, which breaks an app's own bundle.
      ...(format === 'esm' ? [esmExternalRequirePlugin({ external: NODE_MODULES })] : []),
      precomputedModules,
      { name: 'compiled modules', load: { filter: { id: /[\\/]dist[\\/].*\.js$/ }, handler: loadCompiled } },
      { name: 'third-party maps', generateBundle: (_, files) => removeThirdPartyMaps(files) },
      {
        name: 'final edits',
        generateBundle: (_, files) => {
          for (const file of Object.values(files))
            if (file.type === 'chunk') file.code = escapeNonAscii(edit(file.code));
        },
      },
    ],
  });
  try {
    const { output } = await build.write({
      dir,
      format,
      codeSplitting: { groups: [...inlinePackages.map(chunkOfPackage), ...(inlineWorkspaces ? LIB_CHUNKS : [])] },
      chunkFileNames: ({ name, moduleIds }) =>
        `chunks/${name.startsWith(THIRD_PARTY_CHUNK) ? name : mainWorkspaceOf(moduleIds)}-[hash].js`,
      sourcemap: true,
      sourcemapExcludeSources: true, // Stack traces need only the positions.
      comments: false,
      dynamicImportInCjs: false, // Jest rejects import() without a flag.
    });
    return output.filter((file) => file.type === 'chunk');
  } finally {
    await build.close();
  }
}

/**
 * Fills a new directory and then swaps it in, so a process that starts meanwhile never loads a half-written build.
 *
 * @param {string} dir
 * @param {(staging: string) => Promise<unknown>} fill
 * @returns {Promise<void>}
 */
export async function replaceDirectory(dir, fill) {
  const staging = `${dir}.new`;
  rmSync(staging, { recursive: true, force: true });
  await fill(staging);
  rmSync(dir, { recursive: true, force: true });
  renameSync(staging, dir);
}

/**
 * A package and its dependencies get one chunk. It loads only when it is imported, and its names collide with none of
 * ours.
 *
 * @param {string} name
 * @returns {import('rolldown').CodeSplittingGroup}
 */
function chunkOfPackage(name) {
  return {
    name: `${THIRD_PARTY_CHUNK}${name}`,
    test: (id) => packageFolderOf(id)?.endsWith(join('node_modules', name)),
  };
}

/**
 * Their source maps would more than double the size of the bundled packages, whose code is readable without them.
 *
 * @param {import('rolldown').OutputBundle} files
 * @returns {void}
 */
function removeThirdPartyMaps(files) {
  for (const file of Object.values(files)) {
    if (file.type !== 'chunk' || !file.name.startsWith(THIRD_PARTY_CHUNK)) continue;
    delete files[`${file.fileName}.map`];
    file.code = file.code.replace(/^\/\/# sourceMappingURL=.*$/m, '');
  }
}

/**
 * The lib or app that most of these modules belong to. A chunk is named after it, since stack traces show the name.
 *
 * @param {readonly string[]} moduleIds
 * @returns {string}
 */
function mainWorkspaceOf(moduleIds) {
  const names = moduleIds.flatMap((id) => /.*[\\/](?:libs|apps)[\\/]([^\\/]+)[\\/]dist[\\/]/.exec(id)?.[1] ?? []);
  const count = (name) => names.filter((other) => other === name).length;
  return [...new Set(names)].toSorted((left, right) => count(right) - count(left))[0] ?? 'runtime';
}

/**
 * A single wider character makes Node decode a file more slowly, and keep its source in twice the memory. Comments are
 * removed by now, so such characters are in strings and regular expressions, where an escape means the same.
 *
 * @param {string} code
 * @returns {string}
 */
function escapeNonAscii(code) {
  const escape = (/** @type {string} */ unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return code.replaceAll(/[\u0080-\uffff]/g, escape);
}

/** @param {string} id @returns {boolean} */
function isPackage(id) {
  return !id.startsWith('.') && !id.startsWith('\0') && !isAbsolute(id);
}

/**
 * A compiled module with its source map, so that the bundle's map leads to the TypeScript source.
 *
 * @param {string} file
 * @returns {import('rolldown').SourceDescription | undefined}
 */
function loadCompiled(file) {
  if (packageFolderOf(file) !== undefined) return undefined;
  const code = withNamedClasses(readFileSync(file, 'utf8'));
  if (!existsSync(`${file}.map`)) return { code };
  return { code, map: JSON.parse(readFileSync(`${file}.map`, 'utf8')) };
}

/**
 * A bundler renames one of two class declarations that share a name, and stack traces then show `Connection$1`.
 * It keeps the name of a class expression. No line moves, so the source map stays valid.
 *
 * @param {string} code
 * @returns {string}
 */
function withNamedClasses(code) {
  return code.replaceAll(/^(export )?class (\w+)/gm, '$1var $2 = class $2');
}
