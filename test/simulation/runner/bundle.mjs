// Bundles the simulations and the product into one file, which runs faster than under Jest. Mutants are planted here.
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { build } from 'esbuild';
import { plant } from './plant.mjs';

/** Inside the repository, so that the bundle can resolve native packages. */
const DIR = resolve('node_modules/.cache/simulation');

const built = new Set();
process.once('exit', () => {
  for (const path of built) rmSync(path, { force: true });
});
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));

/**
 * Builds the worker with `changes` applied to the sources. `remove` deletes the file. Throws if a change does not
 * match.
 */
export async function bundle(changes = []) {
  const texts = new Map();
  for (const file of new Set(changes.map((change) => change.file))) {
    const own = changes.filter((change) => change.file === file);
    texts.set(file, plant(readFileSync(file, 'utf8'), file, own));
  }
  const unused = new Set(texts.keys());
  const planting = {
    name: 'planting',
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const file = relative(resolve('.'), path);
        unused.delete(file);
        return texts.has(file) ? { contents: texts.get(file), loader: 'ts' } : undefined;
      });
    },
  };
  mkdirSync(DIR, { recursive: true });
  const path = `${DIR}/${process.pid}-${Date.now()}.mjs`;
  built.add(path);
  await build({
    entryPoints: ['test/simulation/runner/worker.ts'],
    outfile: path,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['trunkline-source'],
    sourcemap: 'inline',
    logLevel: 'error',
    plugins: [planting],
  });
  if (unused.size > 0)
    throw new Error(`no simulation imports ${[...unused].join(', ')}, so the mutant was not planted`);
  return { path, remove: () => rmSync(path, { force: true }) };
}
