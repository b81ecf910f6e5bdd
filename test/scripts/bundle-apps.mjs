// Puts the broker, and the command line, with the libs they start with into one file each, dist/bundle/main.js: Node then
// reads one module instead of three hundred, and a start takes a third of the time. What is imported lazily stands in
// files of its own; what comes from npm stays outside.
import { renameSync, rmSync } from 'node:fs';
import { build } from 'esbuild';

await Promise.all(['broker', 'cli'].map((name) => bundle(`apps/${name}/dist/`)));

async function bundle(dist) {
  await build({
    entryPoints: [`${dist}main.js`],
    outdir: `${dist}bundle.new`,
    bundle: true,
    splitting: true,
    conditions: ['trunkline-modules'], // Module by module, so that what nobody imports is left out.
    platform: 'node',
    format: 'esm',
    target: 'node20.19',
    // Names stay as they are: to shorten them and keep what they are called costs a call for each closure that is made.
    minifyWhitespace: true,
    minifySyntax: true,
    legalComments: 'none',
    logLevel: 'warning',
    plugins: [
      {
        name: 'npm stays outside',
        setup(plan) {
          plan.onResolve({ filter: /^[^./]/ }, ({ path }) =>
            path.startsWith('@trunkline/') ? undefined : { path, external: true },
          );
        },
      },
    ],
  });
  // In one step: a broker that starts meanwhile reads the old one or the new one.
  rmSync(`${dist}bundle`, { recursive: true, force: true });
  renameSync(`${dist}bundle.new`, `${dist}bundle`);
}
