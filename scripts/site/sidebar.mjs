import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { pageOf, resolveLink } from './links.mjs';
import { MANUAL, parse } from './pages.mjs';

/**
 * One section for each row of the README's table of pages. The other pages of the manual are grouped by their folder.
 *
 * @returns {import('vitepress').DefaultTheme.SidebarItem[]}
 */
export function sidebar() {
  const sections = readmeSections();
  const listed = new Set([...sections.values()].flat());
  for (const path of MANUAL.filter((each) => !listed.has(each))) {
    const folder = posix.basename(posix.dirname(path));
    const name = folder === 'docs' ? 'Recipes' : folder[0].toUpperCase() + folder.slice(1);
    sections.set(name, [...(sections.get(name) ?? []), path]);
  }
  return [...sections].map(([text, paths], index) => ({
    text,
    collapsed: index > 0,
    items: paths.map((path) => ({ text: titleOf(path), link: `/${pageOf(path)}` })),
  }));
}

/** The paths of the pages by topic. @returns {Map<string, string[]>} */
function readmeSections() {
  const section = /^## Documentation\r?\n(.*?)(?=^## |(?![^]))/ms.exec(readFileSync('README.md', 'utf8'))?.[1] ?? '';
  const tokens = parse(section);
  const cells = tokens.filter((_, index) => tokens[index - 1]?.type === 'td_open');
  if (cells.length === 0) throw new Error('README.md must have a table of pages under "## Documentation"');
  const sections = new Map();
  for (let index = 0; index < cells.length; index += 2) {
    const links = cells[index + 1].children.map((token) => resolveLink('README.md', token.attrGet('href') ?? ''));
    const paths = links.flatMap((link) => (link?.path.endsWith('.md') ? link.path : []));
    sections.set(cells[index].content, [...new Set(paths)]);
  }
  return sections;
}

/** The text of a page's first heading, as HTML. @type {(path: string) => string} */
function titleOf(path) {
  const tokens = parse(readFileSync(path, 'utf8'));
  const heading = tokens.find((_, index) => tokens[index - 1]?.type === 'heading_open');
  const title = heading?.children.map(({ content }) => content).join('') ?? path;
  return title.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
