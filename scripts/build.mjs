// Builds every lib and app, the console's page and the `trunkline` package.
// Fast when nothing has changed.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { embedLua } from './embed-lua.mjs';

const run = async (file, args, env = process.env) => {
  const [status] = await once(spawn(process.execPath, [file, ...args], { stdio: 'inherit', env }), 'exit');
  if (status !== 0) process.exit(status ?? 1);
};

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
const isConfigured = lastModifiedMs('scripts') < builtMs;
const hasSameManifests = ['package.json', 'tsconfig.json'].every((file) => statSync(file).mtimeMs <= builtMs);
if (!existsSync('dist') || !isBuilt || !isConfigured || !hasSameManifests) await build();

async function build() {
  const compiledAt = new Date(); // A file modified after this time may be missing from this build.
  await Promise.all([compile(), buildConsolePage()]);
  await run('scripts/bundle/main.mjs', []);
  mkdirSync('node_modules/.cache', { recursive: true });
  writeFileSync(stamp, '');
  utimesSync(stamp, compiledAt, compiledAt);
}

/** `npm run types` checks the types, which takes longer than compiling. */
function compile() {
  // The compiler is a Go program, which by default spends a third of this short run on garbage collection.
  const env = { GOGC: 'off', GOMEMLIMIT: '1GiB', ...process.env };
  return run('node_modules/typescript-native/bin/tsc', ['-b', '--noCheck', '--checkers', '1'], env);
}

/** The page imports no compiled lib, so it does not wait for the compiler. */
async function buildConsolePage() {
  const page = 'apps/console';
  const inputsMs = ['index.html', 'vite.config.mjs', 'icon-plugin.mjs', 'package.json'].map(
    (file) => statSync(`${page}/${file}`).mtimeMs,
  );
  inputsMs.push(statSync('libs/console/src/payloads/mask-fields.ts').mtimeMs, lastModifiedMs('scripts/bundle'));
  if (existsSync(`${page}/dist`) && Math.max(lastModifiedMs(`${page}/src`), ...inputsMs) < builtMs) return;
  await run('scripts/bundle/console-page.mjs', []);
}
