// Builds the contracts (protobuf), every lib and app, the console's page and the `trunkline` package.
// Fast when nothing has changed.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { embedLua } from './embed-lua.mjs';

const run = (file, args) => {
  const { status } = spawnSync(process.execPath, [file, ...args], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
};
const buf = 'node_modules/@bufbuild/buf/bin/buf';

/** The latest modification time under a folder in ms, or 0 if the folder does not exist. */
const lastModifiedMs = (folder) =>
  existsSync(folder)
    ? Math.max(
        0,
        ...readdirSync(folder, { recursive: true }).map((name) => {
          const stat = statSync(join(folder, name));
          return stat.isFile() ? stat.mtimeMs : 0;
        }),
      )
    : 0;

embedLua();

/** Written after each successful build. Sources older than this file need no rebuild. */
const stamp = 'node_modules/.cache/trunkline-build';
const sources = ['libs', 'apps'].flatMap((kind) => readdirSync(kind).map((name) => `${kind}/${name}`));
const builtMs = existsSync(stamp) ? statSync(stamp).mtimeMs : 0;
const isBuilt = sources.every((folder) => existsSync(`${folder}/dist`) && lastModifiedMs(`${folder}/src`) < builtMs);
const isConfigured = ['proto', 'scripts'].every((folder) => lastModifiedMs(folder) < builtMs);
const hasSameManifests = ['package.json', 'tsconfig.json'].every((file) => statSync(file).mtimeMs <= builtMs);
if (!existsSync('dist') || !isBuilt || !isConfigured || !hasSameManifests) build();

function build() {
  for (const app of ['email', 'query']) {
    const out = `apps/${app}/src/gen`;
    if (lastModifiedMs(out) > lastModifiedMs('proto')) continue;
    const plugin = {
      local: [process.execPath, 'node_modules/@bufbuild/protoc-gen-es/bin/protoc-gen-es'],
      out,
      opt: ['target=ts', 'import_extension=js'],
    };
    const template = JSON.stringify({ version: 'v2', clean: true, plugins: [plugin] });
    run(buf, ['generate', 'proto', '--template', template]);
  }
  const compiledAt = new Date(); // A file modified after this time may be missing from this build.
  run('node_modules/typescript-native/bin/tsc', ['-b']);
  const page = 'apps/console';
  const pageInputsMs = [`${page}/index.html`, `${page}/vite.config.mjs`, `${page}/package.json`].map(
    (file) => statSync(file).mtimeMs,
  );
  if (!existsSync(`${page}/dist`) || Math.max(lastModifiedMs(`${page}/src`), ...pageInputsMs) >= builtMs) {
    run('scripts/bundle/console-page.mjs', []);
  }
  run('scripts/bundle/main.mjs', []);
  mkdirSync('node_modules/.cache', { recursive: true });
  writeFileSync(stamp, '');
  utimesSync(stamp, compiledAt, compiledAt);
}
