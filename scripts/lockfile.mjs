// Checks the lockfiles. A lockfile that lacks a dependency's platform packages installs on this machine, but `npm
// ci` rejects it elsewhere.
import { readFileSync } from 'node:fs';

const problems = [];
for (const file of ['package-lock.json', 'test/package-lock.json', 'scripts/site/package-lock.json']) {
  const { packages } = JSON.parse(readFileSync(file, 'utf8'));
  for (const [path, entry] of Object.entries(packages)) {
    if (entry.resolved?.startsWith('http')) problems.push(`${file}: ${path}: contains a download URL`);
    for (const name of Object.keys(entry.optionalDependencies ?? {})) {
      let folder = path;
      let found = false;
      while (!found) {
        found = packages[`${folder ? `${folder}/` : ''}node_modules/${name}`] !== undefined;
        if (!folder) break;
        folder = folder.includes('/node_modules/') ? folder.slice(0, folder.lastIndexOf('/node_modules/')) : '';
      }
      if (!found) problems.push(`${file}: ${path}: ${name} is missing from the lockfile`);
    }
  }
}
console.log(problems.length === 0 ? 'the lockfiles are complete' : problems.join('\n'));
process.exit(problems.length === 0 ? 0 : 1);
