// Builds dist/ of the `trunkline` package: every entry point as ESM and as CommonJS, the two programs and the
// console's page. libs/entry-points/README.md explains which build is loaded when.
import { readFileSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { basename } from 'node:path';
import { replaceDirectory, writeBundle } from './bundler.mjs';
import { collectDeclarations, packageOf, writeDeclarations } from './declarations.mjs';
import { withBundlerFallbacks } from './lazy-requires.mjs';
import { NOTICES_FILE, licenseNotices } from './license-notices.mjs';
import { BUNDLED_PACKAGES } from './third-party.mjs';

const manifest = JSON.parse(readFileSync('package.json', 'utf8'));
const entries = Object.values(manifest.exports).flatMap(({ 'trunkline-source': source }) =>
  source === undefined ? [] : basename(source, '.ts'),
);
const libraryInput = {
  ...Object.fromEntries(entries.map((entry) => [entry, `./libs/entry-points/dist/${entry}.js`])),
  'optional-peer': './libs/kernel/dist/optional-peer.js',
};
const cliInput = { cli: './apps/cli/dist/main.js' };
/** CommonJS starts faster: an ESM import of a Node module also loads everything that the module exports lazily. */
const brokerInput = { broker: './apps/broker/dist/main.js' };

/** @returns {Promise<void>} */
export async function bundlePackage() {
  const declarations = collectDeclarations(entries.map((entry) => `libs/entry-points/dist/${entry}.d.ts`));
  const optionalPeers = Object.keys(manifest.peerDependenciesMeta);
  await replaceDirectory('dist', async (dist) => {
    const edit = (/** @type {string} */ code) => withBundlerFallbacks(code, Object.keys(manifest.optionalDependencies));
    const common = { inlineWorkspaces: true, inlinePackages: BUNDLED_PACKAGES, edit };
    const write = (format, program) =>
      writeBundle({ ...common, input: { ...libraryInput, ...program }, dir: `${dist}/${format}`, format });
    const chunks = [...(await write('esm', cliInput)), ...(await write('cjs', brokerInput))];
    const scope = 'The `esm` and `cjs` folders contain code of these packages. `console-page` has its own list.';
    writeFileSync(`${dist}/${NOTICES_FILE}`, licenseNotices(scope, chunks));
    // On Windows, the cpSync of Node 22 crashes in a path with letters outside ASCII.
    await cp('apps/console/dist', `${dist}/console-page`, { recursive: true });
    writeFileSync(`${dist}/cjs/package.json`, '{ "type": "commonjs" }\n');
    for (const format of ['esm', 'cjs'])
      writeDeclarations(declarations.files, `${dist}/${format}/types`, optionalPeers);
    writeTransportLoaders(dist, chunks.find(({ fileName }) => fileName === 'transport.js').exports);

    const ownFiles = new Set(chunks.map(({ fileName }) => fileName));
    const imported = chunks.flatMap(({ imports, dynamicImports }) => [...imports, ...dynamicImports]);
    assertDeclared([...imported.filter((id) => !ownFiles.has(id)), ...declarations.packages]);
  });
}

/**
 * `trunkline/transport` extends classes of an optional peer, so it cannot load that peer lazily, and a failed static
 * import ends the load before any of our code runs. These loaders catch that failure and add the install command.
 *
 * @param {string} dist
 * @param {readonly string[]} names What the entry exports.
 * @returns {void}
 */
function writeTransportLoaders(dist, names) {
  const peer = `'@nestjs/microservices', 'trunkline/transport'`;
  const forImport = [
    `import { explainMissingPeer } from './optional-peer.js';`,
    `export const { ${names.join(', ')} } = await import('./transport.js').catch((reason) => {`,
    `  throw explainMissingPeer(${peer}, reason);`,
    `});\n`,
  ];
  const forRequire = [
    `try {`,
    `  module.exports = require('./transport.js');`,
    `} catch (reason) {`,
    `  throw require('./optional-peer.js').explainMissingPeer(${peer}, reason);`,
    `}\n`,
  ];
  writeFileSync(`${dist}/esm/transport-loader.js`, forImport.join('\n'));
  for (const format of ['esm', 'cjs']) writeFileSync(`${dist}/${format}/transport-loader.cjs`, forRequire.join('\n'));
}

/**
 * Every package resolves in the checkout, so an undeclared one would fail only on a user's machine.
 *
 * @param {readonly string[]} specifiers
 * @returns {void}
 */
function assertDeclared(specifiers) {
  const declared = { ...manifest.dependencies, ...manifest.peerDependencies };
  const names = specifiers.filter((id) => !isBuiltin(id)).map((id) => packageOf(id));
  const missing = [...new Set(names)].filter((name) => !(name in declared));
  if (missing.length > 0) {
    throw new Error(`the package imports ${missing.join(', ')}; declare each in the root package.json`);
  }
}
