// Generates the project of a new user with Nest's CLI.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import type { Project } from './project.js';

export interface NestCli {
  cli: string;
  flags: readonly string[];
  /** Whether its default project passes Observe's `instrument` to Nest. */
  isInstrumented: boolean;
}

export const NEST_12: NestCli = { cli: '12.1.0', flags: ['--no-interactive'], isInstrumented: true };
export const NEST_11: NestCli = { cli: '11.0.24', flags: [], isInstrumented: false };

/**
 * No test runs the project's linters. Their newest versions can require a peer that the registry does not have yet,
 * which fails every `npm install` in the project.
 */
const LINTERS = /lint/;

/**
 * Runs `nest new`, and removes `omittedTools` from the project's dependencies, which the caller installs. The project
 * of `NEST_12` needs the `env` of an Observe collector.
 */
export async function generateApp(
  project: Project,
  { cli, flags }: Pick<NestCli, 'cli' | 'flags'>,
  { name = 'shop', omittedTools = LINTERS } = {},
): Promise<void> {
  project.write('package.json', '{}');
  await project.run('npm', 'install', `@nestjs/cli@${cli}`);
  await project.run('nest', 'new', name, '--package-manager=npm', '--skip-git', '--skip-install', ...flags);
  cpSync(join(project.dir, name), project.dir, { recursive: true });
  project.delete(name);

  const manifest = JSON.parse(project.read('package.json'));
  const tools = Object.entries(manifest.devDependencies).filter(([tool]) => !omittedTools.test(tool));
  project.write('package.json', JSON.stringify({ ...manifest, devDependencies: Object.fromEntries(tools) }));
}
