// Jest's global setup: packs the checkout once for all specs.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export default function pack() {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-tarball-'));
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }));
  execFileSync('npm', ['pack', '--silent', '--pack-destination', dir], { stdio: ['ignore', 'ignore', 'inherit'] });
  process.env.TRUNKLINE_TARBALL = join(dir, readdirSync(dir)[0]);
}
