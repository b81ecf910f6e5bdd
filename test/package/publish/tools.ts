import { readFileSync } from 'node:fs';
import type { Project } from '../project.js';

/** Installs publint, attw and Verdaccio into an empty project, in the versions of tools/package-lock.json. */
export async function installTools(project: Project): Promise<void> {
  for (const file of ['package.json', 'package-lock.json', '.npmrc']) {
    project.write(file, readFileSync(new URL(`tools/${file}`, import.meta.url), 'utf8'));
  }
  await project.run('npm', 'ci');
}
