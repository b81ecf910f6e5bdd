// Collects the pages of the site: the README, the manual, and everything in the repository that they link to.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import MarkdownIt from 'markdown-it';
import { bundledLanguages } from 'shiki';
import { PAGES } from './folders.mjs';
import { FILES, entriesOf, pageOf, resolveLink } from './links.mjs';

/** Source files would crowd the manual out of the search results. */
const NOT_SEARCHED = '---\nsearch: false\naside: false\n---\n';
/** The reference's tables need the width of the outline. */
const WIDE = '---\naside: false\n---\n\n';

export const MANUAL = [...FILES].filter((file) => /^docs\/.*\.md$/.test(file));

/** @type {(markdown: string) => import('markdown-it').Token[]} */
export const parse = (markdown) => new MarkdownIt({ html: true }).parse(markdown, {});

/** @returns {void} */
export function writePages() {
  const paths = new Set(['README.md', ...MANUAL]);
  const problems = [];
  // The loop also visits the paths that it adds.
  for (const path of paths) {
    const markdown = markdownOf(path);
    const page = `${PAGES}/${pageOf(path)}`;
    mkdirSync(posix.dirname(page), { recursive: true });
    writeFileSync(page, markdown);
    for (const token of parse(markdown).flatMap(({ children }) => children ?? [])) {
      const href = token.attrGet('href') ?? token.attrGet('src') ?? '';
      const target = resolveLink(path, href)?.path;
      if (target === undefined || target === '.') continue;
      if (!FILES.has(target) && entriesOf(target).length === 0) problems.push(`${path}: ${href}`);
      else if (token.type === 'image') cpSync(target, `${PAGES}/${target}`);
      else paths.add(target);
    }
  }
  if (problems.length > 0) throw new Error(`these links name no file of the repository:\n${problems.join('\n')}`);
}

/** @type {(path: string) => string} */
function markdownOf(path) {
  const frontMatter = path.startsWith('docs/reference/') ? WIDE : '';
  if (FILES.has(path) && path.endsWith('.md')) return frontMatter + readFileSync(path, 'utf8');
  return `${NOT_SEARCHED}\n# \`${path}\`\n\n${FILES.has(path) ? showFile(path) : listFolder(path)}\n`;
}

/** @type {(folder: string) => string} */
function listFolder(folder) {
  const items = entriesOf(folder).map((path) => `- [\`${posix.basename(path)}\`](</${path}>)`);
  return items.join('\n');
}

/** @type {(path: string) => string} */
function showFile(path) {
  const extension = posix.extname(path).slice(1);
  if (/^(png|jpe?g|gif|svg)$/.test(extension)) return `![](<${posix.basename(path)}>)`;
  const text = readFileSync(path, 'utf8');
  if (text.includes('\0')) return 'This is a binary file. Open it in the repository.';
  // The fence must be longer than any run of backticks in the file.
  const fence = '`'.repeat(Math.max(2, ...(text.match(/`+/g) ?? []).map((run) => run.length)) + 1);
  return `${fence}${Object.hasOwn(bundledLanguages, extension) ? extension : 'txt'}\n${text.trimEnd()}\n${fence}`;
}
