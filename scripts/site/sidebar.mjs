import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { pageOf, resolveLink } from './links.mjs';
import { MANUAL, parse } from './pages.mjs';

const INDEX = 'docs/README.md';

/**
 * One section for each heading of the manual's index. The pages that the index does not list are grouped by their folder.
 *
 * @returns {import('vitepress').DefaultTheme.SidebarItem[]}
 */
export function sidebar() {
  const sections = indexSections();
  const listed = new Set([...sections.values()].flat());
  for (const path of MANUAL.filter((each) => !listed.has(each))) {
    const folder = posix.basename(posix.dirname(path));
    const name = path === INDEX ? [...sections.keys()][0] : folder[0].toUpperCase() + folder.slice(1);
    sections.set(name, [...(sections.get(name) ?? []), path]);
  }
  return [...sections].map(([text, paths], index) => ({
    text,
    collapsed: index > 0,
    items: paths.map((path) => ({ text: titleOf(path), link: `/${pageOf(path)}` })),
  }));
}

/** The paths of the pages that the index lists under each heading. @returns {Map<string, string[]>} */
function indexSections() {
  const [, ...sections] = readFileSync(INDEX, 'utf8').split(/^## /m);
  return new Map(
    sections.map((section) => {
      const links = parse(section).flatMap(({ children }) => children ?? []);
      const paths = links.flatMap((token) => resolveLink(INDEX, token.attrGet('href') ?? '')?.path ?? []);
      return [section.split(/\r?\n/, 1)[0], paths];
    }),
  );
}

/** The text of a page's first heading, as HTML. @type {(path: string) => string} */
function titleOf(path) {
  const tokens = parse(readFileSync(path, 'utf8'));
  const heading = tokens.find((_, index) => tokens[index - 1]?.type === 'heading_open');
  const title = heading?.children.map(({ content }) => content).join('') ?? path;
  return title.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
