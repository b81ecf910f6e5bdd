// On Windows, npm links each workspace into node_modules with a junction, which Node resolves. Wine has no junctions,
// and shows a Unix link as a directory. A module then loads under two paths: through the link `trunkline`, the samples
// would get a second Nest from node_modules/trunkline/node_modules. A package that re-exports the workspace has the
// effect of a junction.
import fs from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** @param {string} checkout @returns {void} */
export function replaceWorkspaceLinks(checkout) {
  const { packages } = JSON.parse(fs.readFileSync(join(checkout, 'package-lock.json'), 'utf8'));
  for (const [path, { link, resolved = '' }] of Object.entries(packages)) {
    if (!link) continue;
    const [folder, workspace] = [join(checkout, path), join(checkout, resolved)];
    fs.rmSync(folder, { recursive: true, force: true });
    fs.cpSync(join(workspace, 'package.json'), join(folder, 'package.json'));
    fs.cpSync('LICENSE', join(folder, 'LICENSE')); // The build requires it of whatever it bundles from node_modules.
    const { exports = {} } = JSON.parse(fs.readFileSync(join(folder, 'package.json'), 'utf8'));
    for (const file of targetsOf(exports).filter((each) => /\.[jt]s$/.test(each))) {
      const entry = join(folder, file);
      const original = relative(dirname(entry), join(workspace, file)).replace(/(\.d)?\.ts$/, '.js');
      fs.mkdirSync(dirname(entry), { recursive: true });
      fs.writeFileSync(entry, `export * from '${original}';\n`);
    }
  }
}

/** @param {string | object} exports @returns {string[]} */
function targetsOf(exports) {
  return typeof exports === 'string' ? [exports] : Object.values(exports).flatMap(targetsOf);
}
