// `npm run test:windows`: installs the tarball, and runs Jest's project `windows` with Node for Windows under Wine.
// TRUNKLINE_WINE_PREFIX names a directory that is kept for later runs, and TRUNKLINE_TARBALL a package to test.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import pack from '../package/pack.mjs';
import { Wine } from './wine.mjs';

if (['wine', 'ld'].some((program) => spawnSync(program, ['--version']).status !== 0)) {
  console.error('test:windows needs Wine on x64 Linux: apt-get install --no-install-recommends wine wine64 binutils');
  process.exit(1);
}
const kept = process.env.TRUNKLINE_WINE_PREFIX;
const prefix = resolve(kept ?? mkdtempSync(join(tmpdir(), 'trunkline-wine-')));
const wine = new Wine(prefix);
const app = join(wine.drive, 'Zoë’s app'); // Windows paths often have spaces and characters outside ASCII.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
process.once('exit', () => {
  wine.stop();
  rmSync(kept === undefined ? prefix : app, { recursive: true, force: true });
});

wine.prepare();
if (process.env.TRUNKLINE_TARBALL === undefined) pack();
const flags = ['--os=win32', '--cpu=x64', '--ignore-scripts', '--omit=peer', '--prefer-offline', '--prefix', app];
execFileSync('npm', ['install', ...flags, resolve(process.env.TRUNKLINE_TARBALL)], { stdio: 'inherit' });
const jest = ['node', 'scripts/jest.mjs', 'windows', ...process.argv.slice(2)];
process.exitCode = await wine.run(jest, { TRUNKLINE_WINDOWS_APP: `C:\\${basename(app)}` });
