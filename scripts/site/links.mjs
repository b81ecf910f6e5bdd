// Maps the links of the Markdown, which are written for a Git host, to the pages of the site.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { posix } from 'node:path';

const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard']);

/** Tracked files, and new ones that Git does not ignore. Nothing else is published. */
export const FILES = new Set(String(listed).split('\0').filter(existsSync));

/** The files and folders directly inside a folder. @type {(folder: string) => string[]} */
export function entriesOf(folder) {
  const inside = [...FILES].filter((file) => file.startsWith(`${folder}/`));
  return [...new Set(inside.map((file) => `${folder}/${file.slice(folder.length + 1).split('/')[0]}`))];
}

/**
 * @param {string} from The path of the page that has the link.
 * @param {string} href
 * @returns {{ path: string, hash: string } | undefined} Undefined for a link to another site or within the page.
 */
export function resolveLink(from, href) {
  if (/^([a-z][a-z\d+.-]*:|\/\/|#|$)/i.test(href)) return undefined;
  const [, file, hash] = /^([^#]*)(.*)$/.exec(href);
  const path = posix.join(file.startsWith('/') ? '.' : posix.dirname(from), decodeURIComponent(file));
  return { path: path.replace(/\/$/, ''), hash };
}

/** The Markdown file of the site that shows a file or folder of the repository. @type {(path: string) => string} */
export function pageOf(path) {
  if (path === 'README.md' || path === '.') return 'index.md';
  // VitePress and many web servers skip names that start with a dot.
  const visible = path.replaceAll(/(^|\/)\./g, '$1dot-');
  if (!FILES.has(path)) return `${visible}/index.md`;
  // VitePress's router would take the extension of an HTML file for that of its page.
  return path.endsWith('.md') ? visible : `${visible.replace(/\.html$/, '-html')}.md`;
}
