import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Copies a fixture into a new directory under `parent`, and returns that with the times that its writer recorded. */
export function unpackFixture(version, store, parent) {
  const directory = mkdtempSync(join(parent, `${store}-`));
  const archive = fileURLToPath(new URL(`${version}/${store}.tar.gz`, import.meta.url));
  execFileSync('tar', ['-xzf', archive, '--no-same-owner', '-C', directory]);
  return { ...JSON.parse(readFileSync(join(directory, 'fixture.json'), 'utf8')), directory };
}
