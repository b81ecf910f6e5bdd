import { execFileSync } from 'node:child_process';
import { matchesGlob, relative } from 'node:path';
import { PARTS } from './parts.mjs';

/** @type {Map<string, string[]>} */
const filesByProject = new Map();

/** The spec files that a part runs. @type {(part: import('./parts.mjs').Part) => string[]} */
export function specFilesOf({ name, project }) {
  if (project === undefined) return [];
  if (!filesByProject.has(project)) filesByProject.set(project, listProject(project));
  return filesByProject.get(project).filter((file) => ownerOf(file, project)?.name === name);
}

/** The part that runs a file of a project. @type {(file: string, project: string) => import('./parts.mjs').Part | undefined} */
export function ownerOf(file, project) {
  return PARTS.find(
    (part) => part.project === project && (part.specs?.some((glob) => matchesGlob(file, glob)) ?? true),
  );
}

/** @type {(project: string) => string[]} */
function listProject(project) {
  const listed = execFileSync(process.execPath, ['scripts/jest.mjs', project, '--listTests', '--json']);
  return JSON.parse(String(listed)).map((path) => relative('.', path));
}
