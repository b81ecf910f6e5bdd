// Puts each lib's modules into one file, dist/bundle/index.js, which is what `import '@trunkline/x'` loads: Node then
// reads a dozen modules instead of five hundred, and a service starts a quarter of a second earlier. Libs stay apart, so
// that there is one of each; what is imported lazily, or by several entries of a lib, stands in files of its own.
import { existsSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { build } from 'esbuild';

/** Only tests import it, by its sources. */
const NOT_BUNDLED = new Set(['testing']);

await Promise.all(
  readdirSync('libs')
    .filter((name) => !NOT_BUNDLED.has(name) && existsSync(`libs/${name}/dist/index.js`))
    .map((name) => bundle(`libs/${name}/`)),
);

/** The modules behind `exports` that have a bundle: `./dist/x.js` for `./dist/bundle/x.js`. */
function entriesOf(lib) {
  const { exports } = JSON.parse(readFileSync(`${lib}package.json`, 'utf8'));
  return Object.values(exports)
    .map((entry) => entry.default ?? '')
    .filter((file) => file.startsWith('./dist/bundle/'))
    .map((file) => `${lib}${file.slice(2).replace('/bundle/', '/')}`);
}

async function bundle(lib) {
  const dist = `${lib}dist/`;
  await build({
    entryPoints: entriesOf(lib),
    outbase: dist,
    outdir: `${dist}bundle.new`,
    bundle: true,
    splitting: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node20.19',
    sourcemap: 'linked',
    legalComments: 'none',
    logLevel: 'warning',
  });
  // In one step: a process that starts meanwhile reads the old one or the new one.
  rmSync(`${dist}bundle`, { recursive: true, force: true });
  renameSync(`${dist}bundle.new`, `${dist}bundle`);
}
