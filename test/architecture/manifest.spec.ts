import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { BUNDLED_PACKAGES } from '../../scripts/bundle/third-party.mjs';
import { LAYERS } from './layer-table.js';

const read = (path: string) => JSON.parse(readFileSync(path, 'utf8'));
const root = read('package.json');
const shipped = [...Object.keys(LAYERS).map((lib) => `libs/${lib}`), 'apps/cli', 'apps/broker'];

// The build checks static imports. This also covers the packages that are loaded lazily.
it.each(shipped)('the root package declares or bundles every third-party package of %s', (workspace) => {
  const { dependencies, peerDependencies } = read(`${workspace}/package.json`);
  const pinned = { ...root.dependencies, ...root.optionalDependencies };
  const undeclared = Object.entries({ ...dependencies, ...peerDependencies }).filter(
    ([name, version]) =>
      !name.startsWith('@trunkline/') &&
      !(name in root.peerDependencies) &&
      !BUNDLED_PACKAGES.includes(name) &&
      pinned[name] !== version,
  );
  expect(undeclared).toEqual([]);
});

it('only the root package can be published', () => {
  expect(globSync('{libs,apps}/*/package.json').filter((path) => read(path).private !== true)).toEqual([]);
});

it('every file that states the version agrees with the root package.json', () => {
  const args = ['--no-warnings', 'scripts/version.mjs', '--check'];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
});

it('no npm script uses syntax that cmd.exe lacks', () => {
  const posixOnly = /(^|&& )\w+=|['$;]/;
  expect(Object.values<string>(root.scripts).filter((script) => posixOnly.test(script))).toEqual([]);
});

it('npm ci runs no install script of a dependency, so it downloads nothing outside the lockfile', () => {
  expect(Object.keys(root.allowScripts).filter((name) => root.allowScripts[name])).toEqual([]);
  expect(Object.keys(read('package-lock.json').packages)).not.toContain('node_modules/node');
});
