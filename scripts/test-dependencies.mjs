// Installs test/package.json into test/node_modules, unless that is done. It lists the packages that `npm test` and
// `npm start` do not need, so `npm ci` leaves them out. The commands that need them run this script first.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

/** A copy of the lockfile, written after each successful install. */
const STAMP = 'test/node_modules/.installed-lock.json';

/** @type {(file: string) => string | undefined} */
const read = (file) => (existsSync(file) ? readFileSync(file, 'utf8') : undefined);
const lockfile = readFileSync('test/package-lock.json', 'utf8');

/** @returns {boolean} */
function isInstalled() {
  if (existsSync('test/node_modules')) return read(STAMP) === lockfile;
  // Node also finds the packages in the root, where the install of an earlier commit has them.
  return Object.entries(JSON.parse(lockfile).packages[''].dependencies).every(
    ([name, version]) => JSON.parse(read(`node_modules/${name}/package.json`) ?? '{}').version === version,
  );
}

if (!isInstalled()) {
  console.log('installing the packages of test/package.json');
  // The shell finds npm.cmd on Windows. The log level overrides an inherited --silent, which would hide the errors.
  const { status } = spawnSync('npm ci --loglevel=error', { cwd: 'test', shell: true, stdio: 'inherit' });
  if (status !== 0) {
    console.error('could not install the packages of test/package.json, which needs access to the npm registry');
    process.exit(status ?? 1);
  }
  writeFileSync(STAMP, lockfile);
}
