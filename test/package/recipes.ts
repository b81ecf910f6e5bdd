import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Project, tarball } from './project.js';

/** Installs the tarball and `packages` without their install scripts, and copies `files` from test/examples/recipes. */
export async function installRecipes(
  project: Project,
  packages: readonly string[],
  files: readonly string[],
): Promise<void> {
  project.write('package.json', '{ "type": "module" }');
  await project.run('npm', 'install', '--ignore-scripts', tarball(), 'typescript@6.0.3', '@types/node@26', ...packages);
  for (const name of ['contracts.ts', ...files])
    project.write(`src/${name}`, readFileSync(new URL(`../examples/recipes/${name}`, import.meta.url), 'utf8'));
}

/** Type-checks the project's `src` and compiles it to `dist`. */
export async function compileRecipes(project: Project): Promise<void> {
  const compilerOptions = {
    strict: true,
    skipLibCheck: true,
    module: 'nodenext',
    target: 'es2023',
    types: ['node'],
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
    rootDir: 'src',
    outDir: 'dist',
  };
  project.write('tsconfig.json', JSON.stringify({ compilerOptions, include: ['src'] }));
  await project.run('tsc');
}

/** Loads a compiled file of the project into the test. */
export function importRecipe<T>(project: Project, name: string): Promise<T> {
  return import(join(project.dir, 'dist', `${name}.js`)) as Promise<T>;
}
