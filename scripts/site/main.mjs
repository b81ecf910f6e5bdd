// Usage: npm run docs [-- --serve [--port N]]
// Builds the documentation site, and fails if it has a dead link. With --serve, it then serves the site on 127.0.0.1.
import { parseArgs } from 'node:util';
import { installPackages } from '../install-packages.mjs';
import { HTML, SITE } from './folders.mjs';

try {
  const { serve, port } = parseArgs({
    options: { serve: { type: 'boolean' }, port: { type: 'string', default: '4173' } },
  }).values;
  if (!/^\d+$/.test(port) || Number(port) > 65_535) throw new Error(`--port must be from 0 to 65535, got ${port}`);

  installPackages(SITE);
  // These need the packages that were just installed.
  const { buildSite } = await import('./build.mjs');
  const { serveSite } = await import('./server.mjs');
  await buildSite();
  if (serve) console.log(`serving ${HTML} at ${(await serveSite(Number(port))).url}`);
  else console.log(`built ${HTML}; to view it, run: npm run docs -- --serve`);
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
