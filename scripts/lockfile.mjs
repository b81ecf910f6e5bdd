// Checks every lockfile. A lockfile that lacks a dependency's platform packages installs on this machine, but `npm
// ci` rejects it elsewhere.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

const args = ['ls-files', '--cached', '--others', '--exclude-standard', '*package-lock.json'];
const problems = [];
for (const file of String(execFileSync('git', args)).trim().split('\n')) {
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
