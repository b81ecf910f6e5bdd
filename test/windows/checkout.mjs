// Copies this checkout onto Wine's drive. A link would not do, because Jest resolves it to drive Z:.
import { isUtf8 } from 'node:buffer';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { replaceWorkspaceLinks } from './workspace-links.mjs';

/**
 * In an earlier copy, unchanged files and the build are kept.
 *
 * @param {string} target A folder of drive C:, beside the node_modules with the packages for Windows.
 * @param {(bytes: Buffer) => Buffer} [convert]
 * @returns {void}
 */
export function copyCheckout(target, convert = (bytes) => bytes) {
  const files = new Set(listFiles('.'));
  if (fs.existsSync(target))
    for (const file of listFiles(target).filter((each) => !files.has(each))) fs.rmSync(join(target, file));
  const changed = [...files].filter((file) => writeIfChanged(join(target, file), convert(fs.readFileSync(file))));
  if (changed.includes('package-lock.json')) {
    const packages = join(target, 'node_modules');
    fs.rmSync(packages, { recursive: true, force: true });
    for (const source of ['node_modules', join(target, '../node_modules')]) copyPackages(source, packages);
  }
  if (changed.some((file) => /package(-lock)?\.json$/.test(file))) replaceWorkspaceLinks(target);
}

/** What `core.autocrlf` would do to a file without .gitattributes. @param {Buffer} bytes @returns {Buffer} */
export function toCrlf(bytes) {
  return isUtf8(bytes) && !bytes.includes(0) ? Buffer.from(bytes.toString().replaceAll(/\r?\n/g, '\r\n')) : bytes;
}

/** @param {string} tree @returns {string[]} The files that Git does not ignore. */
function listFiles(tree) {
  const args = ['--work-tree', tree, 'ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const listed = execFileSync('git', args, { encoding: 'utf8' }).split('\0');
  return listed.filter((file) => file !== '' && fs.existsSync(join(tree, file)));
}

/** @param {string} path @param {Buffer} bytes @returns {boolean} Whether it has changed. */
function writeIfChanged(path, bytes) {
  if (fs.existsSync(path) && fs.readFileSync(path).equals(bytes)) return false;
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(path, bytes);
  return true;
}

/**
 * Leaves out .bin, which has links for Linux, and the caches.
 *
 * @param {string} source
 * @param {string} target
 * @returns {void}
 */
function copyPackages(source, target) {
  fs.mkdirSync(target, { recursive: true });
  const names = fs.readdirSync(source).filter((name) => !name.startsWith('.'));
  const canLink = fs.statSync(source).dev === fs.statSync(target).dev;
  execFileSync('cp', [canLink ? '-al' : '-a', ...names, target], { cwd: source });
}
