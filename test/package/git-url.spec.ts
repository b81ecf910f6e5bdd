import { hash } from 'node:crypto';
import { readFileSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, expect, it } from '@jest/globals';
import { Project, tarball } from './project.js';

const repository = new Project();
const app = new Project();
afterAll(() => Promise.all([repository.close(), app.close()]));

/** Commits the working tree to a new repository, so that uncommitted changes are tested too, as in the tarball. */
async function commitWorkingTree(): Promise<void> {
  repository.copyWorkingTree();
  await repository.run('git', 'init');
  await repository.run('git', 'add', '.');
  await repository.run('git', '-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '-m', 'test');
}

/** A hash of each file. Declarations count by name only: an incremental compile may order a union differently. */
function contentsOf(dir: string): Record<string, string> {
  const root = join(app.dir, dir);
  const paths = readdirSync(root, { recursive: true, encoding: 'utf8' });
  const files = paths.filter((path) => !path.startsWith('node_modules') && statSync(join(root, path)).isFile());
  const digestOf = (path: string): string =>
    path.endsWith('.d.ts') ? '' : hash('sha1', readFileSync(join(root, path)));
  return Object.fromEntries(files.map((path) => [path, digestOf(path)]));
}

it('installs the same files from a git URL as from the tarball', async () => {
  await commitWorkingTree();
  app.write('package.json', '{}');
  await app.run('npm', 'install', `git+${pathToFileURL(repository.dir).href}`, '@nestjs/common', '@nestjs/core');
  await app.run('tar', '-xzf', tarball());

  expect(contentsOf('node_modules/trunkline')).toEqual(contentsOf('package'));
  expect(app.read('package-lock.json')).not.toContain('@trunkline/');
  expect(await app.run('trunkline', '--version')).toContain(JSON.parse(app.read('package/package.json')).version);
  expect(await app.run('node', '-p', 'require("trunkline").TrunklineModule.name')).toBe('TrunklineModule');
});
