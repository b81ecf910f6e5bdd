import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

/** @type {(file: string) => string | undefined} */
const read = (file) => (existsSync(file) ? readFileSync(file, 'utf8') : undefined);

/**
 * Installs the packages of a folder that has its own lockfile, unless that is done. Exits if the install fails.
 *
 * @param {string} folder
 * @returns {void}
 */
export function installPackages(folder) {
  const lockfile = readFileSync(`${folder}/package-lock.json`, 'utf8');
  // A copy of the lockfile, written after each successful install.
  const stamp = `${folder}/node_modules/.installed-lock.json`;
  if (existsSync(`${folder}/node_modules`) ? read(stamp) === lockfile : isInRoot(lockfile)) return;

  console.log(`installing the packages of ${folder}/package.json`);
  // The shell finds npm.cmd on Windows. The log level overrides an inherited --silent, which would hide the errors.
  const { status } = spawnSync('npm ci --loglevel=error', { cwd: folder, shell: true, stdio: 'inherit' });
  if (status !== 0) {
    console.error(`could not install the packages of ${folder}/package.json, which needs access to the npm registry`);
    process.exit(status ?? 1);
  }
  writeFileSync(stamp, lockfile);
}

/**
 * Node also finds the packages in the root, where the install of an earlier commit has them.
 *
 * @type {(lockfile: string) => boolean}
 */
const isInRoot = (lockfile) =>
  Object.entries(JSON.parse(lockfile).packages[''].dependencies).every(
    ([name, version]) => JSON.parse(read(`node_modules/${name}/package.json`) ?? '{}').version === version,
  );
