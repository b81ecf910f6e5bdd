// `npm run example NAME`: builds if necessary, then runs one program of apps/examples.
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';

/** PostgreSQL in WebAssembly, behind a socket. Only the outbox example needs it, so `npm ci` does not install it. */
const PGLITE = '@electric-sql/pglite-socket@0.3.4';

const names = readdirSync('apps/examples/src');
const [name] = process.argv.slice(2);
if (!names.includes(name)) {
  if (name !== undefined) console.error(`there is no example "${name}"`);
  console.error(`usage: npm run example NAME\nexamples: ${names.join(', ')}`);
  process.exit(name === undefined ? 0 : 1);
}

await import('./build.mjs');
const main = `apps/examples/dist/${name}/main.js`;
if (name === 'outbox' && !process.env.DATABASE_URL) {
  console.error('DATABASE_URL is not set, so this uses PGlite, which the first run downloads from the npm registry');
  const server = `pglite-server --port 0 --include-database-url --exit-after-run --run "node ${main}"`;
  // The shell finds npm.cmd on Windows. The log level overrides an inherited --silent, which would hide the errors.
  const command = `npm exec --yes --ignore-scripts --loglevel=error --package ${PGLITE} -- ${server}`;
  process.exitCode = spawnSync(command, { shell: true, stdio: 'inherit' }).status ?? 1;
} else {
  process.argv.splice(2); // An example may have arguments of its own.
  await import(`../${main}`);
}
