import { resolve } from 'node:path';
import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { HTML, OUTPUT, PAGES } from '../folders.mjs';
import { gitHostMarkdown } from '../git-host-markdown.mjs';
import { sidebar } from '../sidebar.mjs';

/**
 * Ranks the guides first. VitePress sends the text of this function to the browser, so it cannot use outer variables.
 *
 * @type {(path: string) => number}
 */
const boostDocument = (path) => {
  if (path.startsWith('/docs/reference/')) return 0.3;
  return path.startsWith('/docs/') && !path.startsWith('/docs/internals/') ? 1 : 0.1;
};

/**
 * Reduces a plural to its singular, so that "retry" finds the heading "Retries". This function is also sent as text,
 * so it cannot import a stemmer.
 *
 * @type {(term: string) => string}
 */
const processTerm = (term) =>
  term
    .toLowerCase()
    .replace(/(?<=..)ies$/, 'y')
    .replace(/(?<=..[^s])s$/, '');

export default defineConfig({
  title: 'Trunkline',
  description: 'A message bus for NestJS services',
  srcDir: resolve(PAGES),
  outDir: resolve(HTML),
  cacheDir: resolve(OUTPUT, 'cache'),
  // dead-links.mjs checks the finished site, with its headings and the API reference.
  ignoreDeadLinks: true,
  metaChunk: true,
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: { anchor: { slugify: (text) => slug(text) }, attrs: { disable: true }, config: gitHostMarkdown },
  // The search index is one large chunk, which loads on the first search.
  vite: { build: { chunkSizeWarningLimit: 4096 } },
  // VitePress only logs a page that it cannot load, and writes its "not found" page in that place.
  transformHtml(html, _file, { page }) {
    if (page !== '404.md' && html.includes('<div class="NotFound"')) throw new Error(`could not render ${page}`);
  },
  themeConfig: {
    nav: [
      { text: 'Manual', link: '/', activeMatch: '^/' },
      // The target makes the browser load the page, which is not one of VitePress's routes.
      { text: 'API', link: '/api/', target: '_self' },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: { detailedView: true, miniSearch: { options: { processTerm }, searchOptions: { boostDocument } } },
    },
  },
});
