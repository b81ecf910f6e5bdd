// Type-checks the source of all libs and apps, without specs and without a build.
// `npm run types -- libs/broker-log` checks only that folder and what it imports.
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { embedLua } from './embed-lua.mjs';

/** The console's page runs in a browser, so it has compiler options of its own. */
const PAGE = 'apps/console';

const requested = process.argv.slice(2);
const folders = requested.filter((folder) => !folder.startsWith(PAGE));
const projects = [];
if (requested.length === 0) projects.push(resolve('test/tsconfig.source.json'));
if (folders.length > 0) {
  const include = folders.map((folder) => `${resolve(folder)}/**/*.ts`);
  const skipped = folders.flatMap((folder) => [`${resolve(folder)}/**/*.spec.ts`, `${resolve(folder)}/**/dist`]);
  const config = { extends: resolve('test/tsconfig.source.json'), include, exclude: [...skipped, resolve(PAGE)] };
  const project = `node_modules/.cache/types-${folders.join('-').replaceAll('/', '_')}.json`;
  mkdirSync('node_modules/.cache', { recursive: true });
  writeFileSync(project, JSON.stringify(config));
  projects.push(project);
}
if (requested.length === 0 || folders.length < requested.length) projects.push(PAGE);
embedLua();
for (const project of projects) {
  const argv = ['node_modules/typescript-native/bin/tsc', '-p', project, '--pretty', 'false'];
  if (spawnSync(process.execPath, argv, { stdio: 'inherit' }).status !== 0) process.exitCode = 1;
}
