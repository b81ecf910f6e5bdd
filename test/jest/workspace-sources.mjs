import { readFileSync, readdirSync } from 'node:fs';

const LIBS = new URL('../../libs/', import.meta.url);

/**
 * A `moduleNameMapper` from the entry points of the libs to their sources. Wine shows the workspace links in
 * node_modules as directories, so a module would otherwise be loaded under two paths.
 *
 * @returns {Record<string, string>}
 */
export function workspaceSources() {
  const folders = readdirSync(LIBS, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  const mappings = folders.flatMap(({ name: folder }) => {
    const { name, exports = {} } = JSON.parse(readFileSync(new URL(`${folder}/package.json`, LIBS), 'utf8'));
    return Object.entries(exports).map(([subpath, conditions]) => [
      `^${name}${subpath.slice(1)}$`,
      `<rootDir>/libs/${folder}/${conditions['trunkline-source']}`,
    ]);
  });
  return Object.fromEntries(mappings);
}
