// Builds the contracts (protobuf), every lib and app, the console's page and the `trunkline` package.
// Fast when nothing has changed.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { embedLua } from './embed-lua.mjs';

const run = async (file, args) => {
  const [status] = await once(spawn(process.execPath, [file, ...args], { stdio: 'inherit' }), 'exit');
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
if (!existsSync('dist') || !isBuilt || !isConfigured || !hasSameManifests) await build();

async function build() {
  await generateContracts();
  const compiledAt = new Date(); // A file modified after this time may be missing from this build.
  // `npm run types` checks the types, which takes longer than compiling.
  await Promise.all([run('node_modules/typescript-native/bin/tsc', ['-b', '--noCheck']), buildConsolePage()]);
  await run('scripts/bundle/main.mjs', []);
  mkdirSync('node_modules/.cache', { recursive: true });
  writeFileSync(stamp, '');
  utimesSync(stamp, compiledAt, compiledAt);
}

/** Both samples get the same code. */
async function generateContracts() {
  const [out, copy] = ['apps/email/src/gen', 'apps/query/src/gen'];
  if (Math.min(lastModifiedMs(out), lastModifiedMs(copy)) > lastModifiedMs('proto')) return;
  const plugin = {
    local: [process.execPath, 'node_modules/@bufbuild/protoc-gen-es/bin/protoc-gen-es'],
    out,
    opt: ['target=ts', 'import_extension=js'],
  };
  const template = JSON.stringify({ version: 'v2', clean: true, plugins: [plugin] });
  await run(buf, ['generate', 'proto', '--template', template]);
  rmSync(copy, { recursive: true, force: true });
  await cp(out, copy, { recursive: true }); // On Windows, cpSync of Node 22 crashes on paths that are not ASCII.
}

/** The page imports only types from the libs, so it does not wait for the compiler. */
async function buildConsolePage() {
  const page = 'apps/console';
  const inputsMs = ['index.html', 'vite.config.mjs', 'package.json'].map((file) => statSync(`${page}/${file}`).mtimeMs);
  if (existsSync(`${page}/dist`) && Math.max(lastModifiedMs(`${page}/src`), ...inputsMs) < builtMs) return;
  await run('scripts/bundle/console-page.mjs', []);
}
