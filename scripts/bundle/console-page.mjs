// Builds the console's page into apps/console/dist.
import { resolve } from 'node:path';
import { build } from 'vite';
import { replaceDirectory } from './bundler.mjs';
import { NOTICES_FILE, licenseNotices } from './license-notices.mjs';

/** Vite's own list accepts a package without a license text. @type {import('vite').Plugin} */
const notices = {
  name: 'license notices',
  generateBundle(_, files) {
    const chunks = Object.values(files).filter((file) => file.type === 'chunk');
    const scope = 'This page contains code of these packages. `LUCIDE-LICENSE.txt` covers its icons.';
    this.emitFile({ type: 'asset', fileName: NOTICES_FILE, source: licenseNotices(scope, chunks) });
  },
};

process.env.NODE_ENV = 'production'; // A test runner sets `test`, which would select React's development build.
await replaceDirectory('apps/console/dist', (dir) =>
  build({ root: 'apps/console', plugins: [notices], build: { outDir: resolve(dir) } }),
);
