// Builds dist/bundle of each lib, which is what `import '@trunkline/x'` loads. The libs stay separate packages.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { replaceDirectory, writeBundle } from './bundler.mjs';

const BUNDLED = /^\.\/dist\/bundle\/(.*)\.js$/;

/** @returns {Promise<void>} */
export async function bundleWorkspaces() {
  // Git leaves the folder of a renamed library behind, if it holds a build.
  for (const name of readdirSync('libs').filter((each) => existsSync(`libs/${each}/package.json`))) {
    const { exports = {} } = JSON.parse(readFileSync(`libs/${name}/package.json`, 'utf8'));
    const entries = Object.values(exports).flatMap((conditions) => BUNDLED.exec(conditions.default)?.[1] ?? []);
    if (entries.length === 0) continue;
    const input = Object.fromEntries(entries.map((entry) => [entry, `./libs/${name}/dist/${entry}.js`]));
    await replaceDirectory(`libs/${name}/dist/bundle`, (dir) =>
      writeBundle({ input, dir, format: 'esm', inlineWorkspaces: false }),
    );
  }
}
