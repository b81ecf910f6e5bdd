import { copyFileSync, rmSync } from 'node:fs';
import { build } from 'vitepress';
import { buildApiReference } from './api-reference.mjs';
import { findDeadLinks } from './dead-links.mjs';
import { HTML, OUTPUT, SITE } from './folders.mjs';
import { writePages } from './pages.mjs';

/** @returns {Promise<void>} */
export async function buildSite() {
  rmSync(OUTPUT, { recursive: true, force: true });
  writePages();
  await build(SITE);
  // Mermaid's own bundle, because bundling its sources takes longer than the rest of the site.
  copyFileSync(`${SITE}/node_modules/mermaid/dist/mermaid.min.js`, `${HTML}/mermaid.min.js`);
  await buildApiReference(`${HTML}/api`);
  const dead = await findDeadLinks();
  if (dead.length > 0) throw new Error(`the site has dead links:\n${dead.join('\n')}`);
}
