// Copies the version in the root package.json to every other file that states it. `npm version` runs this script.
// With `--check` it changes nothing, and fails if a file disagrees.
import { globSync, readFileSync, writeFileSync } from 'node:fs';

/** Where the version stands, by file pattern. */
const PLACES = {
  '{libs,apps}/*/package.json': /(?<=^ {2}"version": "|"@trunkline\/[\w-]+": ")[^"]+/gm,
  'package-lock.json': /(?<=(?:"name": "(?:trunkline|@trunkline\/[\w-]+)",\s+"version"|"@trunkline\/[\w-]+"): ")[^"]+/g,
  'apps/{broker,cli}/src/version.ts': /(?<=VERSION = ')[^']+/g,
  'apps/broker/deploy/kubernetes-restore.yaml': /(?<=&image trunkline-broker:)\S+/g,
  'apps/broker/deploy/kubernetes.yaml': /(?<=image: trunkline-broker:)\S+/g,
  'libs/*/README.md': /(?<=trunkline-)\d\S*(?=\.tgz)/g,
};

const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
for (const [pattern, place] of Object.entries(PLACES)) {
  for (const file of globSync(pattern)) {
    const text = readFileSync(file, 'utf8');
    const updated = text.replaceAll(place, version);
    if (updated === text) continue;
    if (process.argv.includes('--check')) {
      console.error(`${file} does not state version ${version}; run node scripts/version.mjs`);
      process.exitCode = 1;
    } else writeFileSync(file, updated);
  }
}
