// `npm run test:windows`: builds a CRLF checkout with Node for Windows under Wine, installs its tarball, and runs Jest's
// project `windows` there. TRUNKLINE_WINE_PREFIX names a directory that is kept for later runs.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { copyCheckout, toCrlf } from './checkout.mjs';
import { NPM_CLI, Wine, whyWineUnusable } from './wine.mjs';

const reason = whyWineUnusable();
if (reason !== undefined) {
  console.error(reason);
  process.exit(1);
}
const kept = process.env.TRUNKLINE_WINE_PREFIX;
const prefix = resolve(kept ?? mkdtempSync(join(tmpdir(), 'trunkline-wine-')));
const wine = new Wine(prefix);
const app = join(wine.drive, 'Zoë’s app'); // Windows paths often have spaces and characters outside ASCII.
const clone = join(wine.drive, 'Zoë’s clone');
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
process.once('exit', () => {
  wine.stop();
  rmSync(kept === undefined ? prefix : app, { recursive: true, force: true });
});

wine.prepare();
copyCheckout(clone, toCrlf);
if ((await wine.run(clone, [NPM_CLI, 'run', 'prepare'])) !== 0) throw new Error('the build failed under Wine');
const packed = execFileSync('npm', ['pack', '--silent', '--ignore-scripts'], { cwd: clone, encoding: 'utf8' });
const flags = ['--os=win32', '--cpu=x64', '--ignore-scripts', '--omit=peer', '--prefer-offline', '--prefix', app];
execFileSync('npm', ['install', ...flags, join(clone, packed.trim())], { stdio: 'inherit' });

// The specs get the line ends that .gitattributes gives them on every system.
const specs = join(wine.drive, 'trunkline');
copyCheckout(specs);
process.exitCode = await wine.run(specs, ['scripts/jest.mjs', 'windows', ...process.argv.slice(2)], {
  TRUNKLINE_WINDOWS_APP: `C:\\${basename(app)}`,
  TRUNKLINE_WINDOWS_CLONE: `C:\\${basename(clone)}`,
});
