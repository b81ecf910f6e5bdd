// Usage: node print-coverage.mjs BUNDLE ENGINE OPTIONS
// Runs a bundle of app.mjs under V8's coverage, and prints the functions in `compat` folders that each phase has called.
import { readFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { basename } from 'node:path';
import { pathToFileURL } from 'node:url';

const [bundle, engine, options] = process.argv.slice(2);
// esbuild names each source file in a comment before its code.
const sources = [...readFileSync(bundle, 'utf8').matchAll(/^\/\/ (\S+\.(?:ts|mjs))$/gm)];
const session = new Session();

/** The calls since the previous one, as `lib/file function`. Aliases only forward to current code, and are left out. */
async function takeCalls() {
  const { result } = await session.post('Profiler.takePreciseCoverage');
  const { functions } = result.find(({ url }) => url.endsWith(`/${basename(bundle)}`));
  const calls = functions.flatMap(({ functionName, ranges: [{ startOffset, count }] }) => {
    const path = sources.findLast(({ index }) => index <= startOffset)?.[1] ?? '';
    const match = /libs\/([^/]+)\/src\/compat\/(?!aliases\/)(.*)\.ts$/.exec(path);
    return count > 0 && match !== null ? [`${match[1]}/${match[2]} ${functionName}`] : [];
  });
  return [...new Set(calls)];
}

// The memory engine has no socket that keeps the process alive.
const keepAlive = setInterval(() => {}, 1_000);
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.startPreciseCoverage', { callCount: true });
const { start } = await import(pathToFileURL(bundle).href);
await takeCalls(); // Loading a module defines its tables and scripts.
const run = await start(engine, JSON.parse(options));
const atStart = await takeCalls();
const handled = await run();
console.log(JSON.stringify({ atStart, afterwards: await takeCalls(), handled }));
clearInterval(keepAlive);
